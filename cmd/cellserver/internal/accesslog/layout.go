package accesslog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A layout says how to get calls from the lines of one file.
type layout struct {
	wrappings []wrapping
	format    format

	key, address, forwarded role
	time, date, duration    role
	cost, method, path      role
	logger                  role // Caddy's, which tells requests from messages about them
	requestID, outcome      role // show whether lines and requests are one to one
	unnamed                 role // a field without a name that may be X-Forwarded-For, whether or not it was taken for that

	isNginxForwarded bool // unnamed stands where nginx's shipped format has that header
	trustsAnyPeer    bool
	isStart          bool          // the time is known to be the request's start
	mayBeStart       bool          // the duration is subtracted, although the time is not known to be the end
	durationUnit     time.Duration // of a bare number
	durationStep     time.Duration // to which durations are rounded

	// What the survey has shown:
	lines, records, calls, paths int
	hasTimes                     bool
	fieldList                    string
	doubts                       []string
	err                          error // why it can give no calls
}

// beats prefers a usable layout, and then one with more evidence of requests.
func (l *layout) beats(other *layout) bool {
	if (l.err == nil) != (other.err == nil) {
		return l.err == nil
	}
	return cmp.Or(cmp.Compare(l.calls+l.paths, other.calls+other.paths), cmp.Compare(l.records, other.records),
		cmp.Compare(other.lines, l.lines)) > 0 // fewer lines mean more that it knows as headers
}

func (l *layout) readsNearlyAll() bool { return l.err == nil && 10*l.calls >= 9*l.lines }

func (l *layout) isMonitor() bool {
	_, ok := l.format.(monitor)
	return ok
}

// hasFreeFields reports whether the log's author has chosen all fields and their names.
func (l *layout) hasFreeFields() bool {
	switch l.format.(type) {
	case *jsonLines, logfmt, *table:
		return true
	}
	return false
}

// roles returns those that an option can name.
func (l *layout) roles() [8]*role {
	return [...]*role{&l.key, &l.address, &l.forwarded, &l.time, &l.duration, &l.method, &l.path, &l.cost}
}

// roleLabels are in the order of roles.
var roleLabels = [...]string{"key", "address", "forwarded", "time", "duration", "method", "path", "cost"}

// A chooser gives the roles of a layout to the columns of a survey.
type chooser struct {
	*survey
	options *Options
	layout  *layout
}

func newLayout(o *Options, s *survey, wrappings []wrapping, f format) *layout {
	l := &layout{
		wrappings: wrappings, format: f, lines: s.lines, records: len(s.rows) + s.unused, fieldList: s.fieldList(),
		key: role{option: "by", given: o.By}, address: role{option: "address", given: o.Address},
		forwarded: role{option: "forwarded", given: o.Forwarded}, time: role{option: "time", given: o.Time},
		duration: role{option: "duration", given: o.Duration}, cost: role{option: "cost", given: o.Cost},
		method: role{option: "method-field", given: o.MethodField}, path: role{option: "path-field", given: o.PathField},
	}
	if l.isMonitor() {
		l.cost.given, l.isStart = cmp.Or(o.Cost, "quantity"), true
		if !o.OneCaller {
			l.key.given = cmp.Or(o.By, "key")
		}
	}
	if len(s.rows) > 0 {
		l.err = (&chooser{s, o, l}).choose()
	} else if o.Format != nil {
		l.err = errOtherFormat
	} else {
		l.err = errUnknownFormat
	}
	if o.Format == nil && l.fitsByChance() {
		l.records, l.err = 0, errUnknownFormat
	}
	return l
}

// fitsByChance reports whether the records are no sign of a log. Any data has some lines with an equals
// sign or a comma, but those are a minority, and have no times.
func (l *layout) fitsByChance() bool {
	switch l.format.(type) {
	case logfmt, *table:
		return !l.hasTimes && 2*l.records < l.lines
	}
	return false
}

// choose narrows the survey step by step to the lines of requests, so that the fields of other
// messages get no role.
func (c *chooser) choose() error {
	l, o := c.layout, c.options
	c.chooseLogger()
	all := slices.Clone(c.rows)
	method := c.assign(&l.method, c.checked(c.usual(methodNames...), isMethod), c.whenSelecting(o.Methods, methodNames))
	c.narrow(method)
	path := c.assign(&l.path, c.checked(c.usual(pathNames...), isPath), c.whenSelecting(o.Paths, pathNames))
	callers := c.chooseCaller()
	c.narrow(callers...)
	stamps := c.chooseTime()
	l.hasTimes = stamps != nil && stamps.readable > 0
	c.assign(&l.cost)
	switch {
	case method == nil && len(o.Methods) > 0:
		return l.method.missing(l.fieldList)
	case path == nil && len(o.Paths) > 0:
		return l.path.missing(l.fieldList)
	case cmp.Or(callers...) == nil && !o.OneCaller:
		return cmp.Or(l.firstMissing(), &l.key).missing(l.fieldList)
	case stamps == nil:
		return l.time.missing(l.fieldList)
	}
	l.paths = c.count(path, isAny)
	c.chooseDuration(stamps)
	c.rows = all
	c.narrow(callers...)
	l.calls = c.count(stamps.column, isAny)
	if !l.hasTimes {
		l.calls = 0
	}
	c.checkOneLineEach(stamps.column)
	return nil
}

// firstMissing returns a role whose field the user has named and no line has had, or nil.
func (l *layout) firstMissing() *role {
	for _, r := range l.roles() {
		if r.sought != "" {
			return r
		}
	}
	return nil
}

// whenSelecting returns the columns that have to do, whatever their values, if the user selects by them.
func (c *chooser) whenSelecting(selection, names []string) []*column {
	if len(selection) == 0 {
		return nil
	}
	return c.usual(names...)
}

// assign gives a role to the column that the user has named, or else to the first candidate. It
// returns that column, or nil.
func (c *chooser) assign(r *role, candidates ...[]*column) *column {
	chosen := cmp.Or(slices.Concat(candidates...)...)
	if r.given != "" {
		chosen = c.findGiven(r)
	}
	if chosen != nil {
		r.name = chosen.name
	} else {
		r.sought = cmp.Or(plainName(r.given), r.given)
	}
	return chosen
}

func (c *chooser) findGiven(r *role) *column {
	if i := slices.IndexFunc(c.columns, func(other *column) bool { return other.name == r.given }); i >= 0 {
		return c.columns[i]
	}
	found := c.named(plainName(r.given))
	if own := filter(found, func(other *column) bool { return !other.isForeign }); own != nil {
		found = own
	}
	for _, other := range found {
		differs := func(row int) bool { return other.at(row) != nil && !bytes.Equal(other.at(row), found[0].at(row)) }
		if !strings.EqualFold(other.name, found[0].name) && c.countRows(differs) > 0 {
			c.doubt("Both %s and %s fit, and the first was taken. Give --%s the whole name.", shellWord(found[0].name), shellWord(other.name), r.option)
			break
		}
	}
	return cmp.Or(found...)
}

func (c *chooser) doubt(format string, args ...any) {
	c.layout.doubts = append(c.layout.doubts, fmt.Sprintf(format, args...))
}

// chooseLogger leaves out Caddy's other lines. That about an error repeats the whole request.
func (c *chooser) chooseLogger() {
	isCaddy := func(name []byte) bool { return bytes.HasPrefix(name, []byte("http.log.")) }
	if logger := cmp.Or(c.named("logger")...); c.count(logger, isCaddy) > 0 {
		c.layout.logger.name = logger.name
		c.rows = slices.DeleteFunc(c.rows, func(row int) bool { return !isAccessLogger(logger.at(row)) })
	}
}

func isAccessLogger(name []byte) bool { return bytes.HasPrefix(name, []byte("http.log.access")) }
