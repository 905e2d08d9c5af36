package accesslog

import (
	"fmt"
	"io"
	"slices"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// maxLeadingLines is how many lines may come before the first in a known format.
const maxLeadingLines = 10_000

// An entry is a call whose caller has no index yet.
type entry struct {
	caller            []byte
	hash              uint64 // of the caller
	nanos, cost, line int64
	stampNanos        int64 // after nanos by the request's duration, if that is known
}

// A source reads the calls of one file.
type source struct {
	log     *Log
	name    string
	file    io.Closer
	in      recordReader
	clock   clock
	proxies caller.Addresses

	*layout
	surveyedLine int64   // the last that the layout was chosen from
	nearest      *layout // of those that could give no calls, the one whose error says most
	strayByte    string  // where the file's start first shows another encoding than UTF-8, if it has no layout
	isSeeking    bool    // a field that the user has named is still missing
	keyHeader    string  // the header that has the key, if that has several spellings
	isKeySecret  bool    // the key is a credential, so its hash names the caller

	reading              Reading
	taken, skipped, left int64 // lines with a call, with a fault, and not selected
	throughProxies       int64 // calls whose caller is a forwarded address
	batch                []entry
}

func openSource(l *Log, input Input, buffer []byte) (*source, error) {
	file, err := input.Open()
	if err != nil {
		return nil, err
	}
	lines, err := newLineReader(file, buffer)
	if err != nil {
		file.Close()
		return nil, err
	}
	s := &source{log: l, name: input.Name, file: file, in: recordReader{lines: lines}, proxies: l.Options.proxies(), batch: make([]entry, batchCalls)}
	if s.survey(); s.err != nil {
		s.strayByte = findStrayByte(lines.preview())
	}
	return s, nil
}

func findStrayByte(preview lineReader) string {
	for line, err := preview.next(); err != io.EOF; line, err = preview.next() {
		if stray := textfile.StrayByte(string(line)); stray != "" {
			return fmt.Sprintf("line %d has %s", preview.number, stray)
		}
	}
	return ""
}

// unreadable returns why no layout gives calls.
func (s *source) unreadable() error {
	if s.strayByte == "" {
		return s.nearest.err
	}
	return fmt.Errorf("%w; %s", s.nearest.err, s.strayByte)
}

// survey chooses a layout from the next lines. It is repeated until there is a usable one, since a
// server may log much else before its first request.
func (s *source) survey() {
	s.layout, s.surveyedLine = s.log.detect(s.in.lines.preview())
	s.in.wrappings, s.in.format, s.isSeeking = s.wrappings, s.format, true
	if s.err == nil && s.mayBeStart {
		s.log.GuessedDurations = appendNew(s.log.GuessedDurations, s.duration.name)
	}
	if s.nearest == nil || s.layout.beats(s.nearest) {
		s.nearest = s.layout
	}
}

// nextBatch returns entries that are valid until the next call, or none at the end of the file.
func (s *source) nextBatch() ([]entry, error) {
	for n := 0; n < batchCalls; {
		e := &s.batch[n]
		e.line = s.in.lines.number + 1
		switch err := s.read(e); err {
		case nil:
			n++
		case errNoData:
		case errUnselected:
			s.log.Unselected++
			s.left++
		case io.EOF:
			if n == 0 {
				return nil, s.finish()
			}
			return s.batch[:n], nil
		default:
			reason, isFault := err.(fault)
			if !isFault {
				return nil, fmt.Errorf("line %d: %w", e.line, err)
			}
			if reason == errFormat && s.in.isMessage() {
				reason = errMessage
			}
			s.log.skip(reason, s.name, e.line, s.in.lines.number-e.line+1)
			s.skipped++
			if s.records == 0 && s.skipped > maxLeadingLines {
				return nil, s.unreadable()
			}
		}
	}
	return s.batch, nil
}

// finish tells the log about the file, and fails if that lacks a format or a field.
func (s *source) finish() error {
	if s.err != nil {
		if s.skipped > s.left {
			return s.unreadable()
		}
		return nil
	}
	l := s.log
	for _, r := range s.roles() {
		if _, isKnown := l.missing[r.option]; r.name != "" {
			l.missing[r.option] = nil
		} else if r.sought != "" && !isKnown {
			l.missing[r.option] = fmt.Errorf("%s: %w", s.name, r.missing(s.fieldList))
		}
	}
	if s.taken == 0 {
		return nil
	}
	_, isUTC := s.format.(*w3c)
	l.Formats, l.By = appendNew(l.Formats, s.format.String()), appendNew(l.By, s.callerField())
	l.LacksZone = l.LacksZone || s.clock.lacksZone && !isUTC
	l.LacksStart = l.LacksStart || !s.isStart && s.duration.name == ""
	l.Forwarded += s.throughProxies
	l.Durations, l.addressFields = appendNew(l.Durations, s.duration.name), appendNew(l.addressFields, s.address.name)
	l.doubts = appendNew(l.doubts, s.doubts...)
	l.addReading(s.reading)
	return nil
}

// callerField names the field that the user has chosen for the caller, or else the one that has named most.
func (s *source) callerField() string {
	switch {
	case s.key.given != "":
		return s.key.name
	case s.forwarded.option == "by", s.address.option != "by" && 2*s.throughProxies > s.taken:
		return s.forwarded.name
	}
	return s.address.name
}

// appendNew appends the texts that are neither empty nor in the list.
func appendNew(list []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// seek looks in the current line for the fields that the survey did not have.
func (s *source) seek() {
	for _, r := range s.roles() {
		r.seek(s.in.fields, s.log.names)
	}
	s.isSeeking = s.firstMissing() != nil
	s.isKeySecret = caller.IsCredentialName(s.key.name)
	for _, header := range []string{"authorization", "host"} {
		if s.key.name != "" && s.log.names.of(s.key.name).isOneOf(header) {
			s.keyHeader = header
		}
	}
}

func (s *source) read(e *entry) (err error) {
	if s.err != nil && s.in.lines.number >= s.surveyedLine {
		s.survey()
	}
	if err = s.in.next(); err != nil {
		return err
	}
	if s.logger.name != "" && !isAccessLogger(s.logger.value(s.in.fields)) {
		return errMessage
	}
	if s.err != nil {
		return errNoCaller
	}
	if s.isSeeking {
		s.seek()
	}
	if !s.hasMethod() || !s.hasPath() {
		return errUnselected
	}
	var from *role
	e.caller, from = s.identify(e.caller[:0])
	if from == nil {
		return errNoCaller
	}
	if err := s.readStart(e); err != nil {
		return err
	}
	e.cost, err = s.readCost()
	if err != nil {
		return err
	} else if e.cost < 0 && !s.isMonitor() {
		return errCost
	}
	s.count(e, from)
	return nil
}

// count notes how a call was read, given the role that has named its caller.
func (s *source) count(e *entry, from *role) {
	if s.taken < firstExamples || s.taken%exampleEvery == 0 {
		s.offerExample(e, from)
	}
	s.taken++
	s.log.repeats.add(s, e.stampNanos)
	if from == &s.forwarded {
		s.throughProxies++
	}
	if from != &s.key && s.key.given != "" {
		s.log.Keyless++
	}
}

func (s *source) readStart(e *entry) error {
	stamp, err := s.clock.readWithDate(s.time.value(s.in.fields), s.date.value(s.in.fields))
	e.nanos, e.stampNanos = stamp, stamp
	if err != nil || s.duration.name == "" {
		return err
	}
	took, err := parseDuration(s.duration.value(s.in.fields), s.durationUnit)
	if err != nil && s.duration.given != "" { // a field that was only guessed costs no line
		return err
	} else if err != nil {
		s.log.unreadDurations++
	}
	e.nanos -= int64(took.Round(s.durationStep))
	return nil
}
