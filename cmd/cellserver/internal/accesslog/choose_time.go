package accesslog

import (
	"cmp"
	"regexp"
	"slices"
	"time"
)

// A timeColumn is a column read as times.
type timeColumn struct {
	*column
	nanos    []int64 // for each row of the survey; 0 if unreadable
	readable int
}

var timeLikeName = regexp.MustCompile(`(?i)time|date|stamp|epoch|start|when|[._ ]at$|^@?t$`)

// chooseTime takes the best name whose values are times, unless they stand still while another's run.
func (c *chooser) chooseTime() *timeColumn {
	l := c.layout
	date := c.assign(&l.date, c.usual("date", "day"))
	usual := c.usual(timeNames...)
	found := c.readTimes(usual, date)
	isGuess := found == nil
	if isGuess || found[0].isOneOf("createdat") { // which may be when an account was created
		others := filter(c.columns, func(other *column) bool {
			return other.isRecorded() && !slices.Contains(usual, other) && timeLikeName.MatchString(other.name)
		})
		found = append(found, c.readTimes(others, date)...)
	}
	if found == nil && usual == nil {
		found = c.readTimes(c.foreign(timeNames...), date)
	}
	if l.time.given != "" || found == nil { // the error about unreadable times says more than one about no field
		if chosen := c.assign(&l.time, usual); chosen != nil {
			return c.readTime(chosen, date)
		}
		return nil
	}
	best := found[0]
	for _, other := range found[1:] {
		if best.agrees(other) {
			continue
		}
		own, others := c.distinct(best.column), c.distinct(other.column)
		if own == 1 && others > 1 && best.nanos[0] < other.nanos[0] { // such as when the process started
			best = other
		} else if 2*others >= own && (others > 1 || own == 1) {
			c.doubt("The time may be in %s, which was taken, or in %s. Name the right one with --time.", shellWord(best.name), shellWord(other.name))
			break
		}
	}
	if isGuess {
		c.doubt("No field has a usual name for the time, so %s was taken. Confirm that with --time %[1]s", shellWord(best.name))
	}
	l.time.name = best.name
	return best
}

// readTimes returns the columns that have times in nearly as many rows as the best.
func (c *chooser) readTimes(columns []*column, date *column) (found []*timeColumn) {
	most := 0
	for _, column := range columns {
		// A wrapping's stamp is later than a line's own, and may be in another zone.
		if t := c.readTime(column, date); t.readable > 0 && (column.name != wrappingTime || found == nil) {
			found, most = append(found, t), max(most, t.readable)
		}
	}
	found = slices.DeleteFunc(found, func(t *timeColumn) bool { return 10*t.readable < 9*most })
	if len(found) > 1 && found[0].name == wrappingTime {
		return found[1:]
	}
	return found
}

func (c *chooser) readTime(column, date *column) *timeColumn {
	t := &timeColumn{column: column, nanos: make([]int64, len(c.rows))}
	var clock clock
	for i, row := range c.rows {
		// An ambiguous date counts, so that the user gets its error.
		if nanos, err := clock.readWithDate(column.at(row), date.at(row)); err != errTime {
			t.nanos[i] = nanos
			t.readable++
		}
	}
	return t
}

// agrees reports whether two columns could be the start and the end of most requests.
func (t *timeColumn) agrees(other *timeColumn) bool {
	near := 0
	for i := range t.nanos {
		if time.Duration(t.nanos[i]-other.nanos[i]).Abs() <= 5*time.Minute {
			near++
		}
	}
	return 2*near >= len(t.nanos)
}

// chooseDuration finds what leads from a stamp at a request's end back to its start.
func (c *chooser) chooseDuration(stamps *timeColumn) {
	l := c.layout
	// Google Cloud, whose field this is, stamps the start.
	l.isStart = l.isStart || stamps.isOneOf(startNames...) || c.named("httprequestlatency") != nil || l.duration.given == None
	if l.duration.given == None || l.duration.given == "" && l.isStart {
		return
	}
	unnamed := filter(c.columns, func(other *column) bool { return other.isPositional })
	chosen := c.assign(&l.duration, c.checked(c.usual(durationNames...), isDuration), c.checked(unnamed, isNginxDuration))
	l.durationUnit = c.options.DurationUnit
	if chosen != nil {
		l.durationUnit = cmp.Or(l.durationUnit, c.unitOf(chosen))
	}
	// A whole second is on average half a second early, so a short request most likely began in it.
	if c.count(stamps.column, hasFraction) == 0 && !slices.ContainsFunc(stamps.nanos, func(n int64) bool { return n%1e9 != 0 }) {
		l.durationStep = time.Second
	}
	if chosen == nil || l.duration.given != "" {
		return
	}
	if l.durationUnit == 0 && c.count(chosen, needsUnit) > 0 {
		c.doubt("%s has no known unit, so requests count at their time stamps. If those are their ends, give the unit, "+
			"as in --duration %s, and otherwise --duration none", shellWord(chosen.name), shellWord(chosen.name+":ms"))
		l.duration.name = ""
	} else if c.areStarts(stamps, chosen) {
		l.duration.name, l.isStart = "", true
	} else {
		l.mayBeStart = !c.areEnds(stamps.column, chosen)
	}
}

// areEnds reports whether the fields are those of a program that is known to stamp a request's end.
func (c *chooser) areEnds(stamps, durations *column) bool {
	isNginx := stamps.isOneOf("msec", "timeiso8601", "timelocal")
	isApache := c.layout.format.String() == apacheFormat // its other stamps are named as starts
	isWritten := stamps.name == wrappingTime             // a line with a duration is written at the end
	if isNginx || isApache || isWritten {
		return true
	}
	// Where people name the fields, any program may have one called request_time or responseTime. So it
	// takes a second field of nginx, pino or Caddy.
	hasSecondSign := !c.layout.hasFreeFields() || c.named("remoteaddr", "resstatuscode") != nil || c.layout.logger.name != ""
	return c.unitOfServer(durations) != 0 && hasSecondSign
}

// unitOf returns the unit of a column's bare numbers, or 0 if programs differ in it.
func (c *chooser) unitOf(column *column) time.Duration {
	if column.isOneOf("eventduration") { // Elastic Common Schema
		return time.Nanosecond
	}
	return cmp.Or(c.unitOfServer(column), unitInName(column.name))
}

// unitOfServer is like unitOf, but only for the fields of servers that stamp a request's end.
func (c *chooser) unitOfServer(column *column) time.Duration {
	hasFractions := c.count(column, hasFraction) > 0
	switch {
	case column.isOneOf("requesttime", "rt", "timetaken", "targetprocessingtime") && hasFractions, // nginx, CloudFront
		column.isPositional && c.mostly(column, isNginxDuration),
		column.isOneOf("duration") && c.layout.logger.name != "": // Caddy
		return time.Second
	case column.name == "time-taken", column.name == "responseTime": // IIS, pino
		return time.Millisecond
	}
	return 0
}

// areStarts reports whether the order of the lines shows that their stamps are not the ends: servers
// write a line when its request ends.
func (c *chooser) areStarts(stamps *timeColumn, durations *column) bool {
	var asEnds, asStarts int // the lines that are out of order
	var lastStamp, lastEnd int64
	for i, stamp := range stamps.nanos {
		took, _ := parseDuration(durations.at(c.rows[i]), c.layout.durationUnit)
		slack := int64(max(c.layout.durationStep, 5*time.Millisecond))
		if stamp < lastStamp-slack {
			asEnds++
		}
		if stamp+int64(took) < lastEnd-slack {
			asStarts++
		}
		lastStamp, lastEnd = stamp, stamp+int64(took)
	}
	return asEnds > 2+4*asStarts
}
