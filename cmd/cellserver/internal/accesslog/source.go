package accesslog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/cellserver/cellserver/internal/caller"
	"github.com/cellserver/cellserver/internal/describe"
)

const (
	// maxLeadingLines is how many lines may come before the first in a known format.
	maxLeadingLines = 1000
	// maxRowLines bounds what a stray quote in CSV takes with it.
	maxRowLines = 100
)

var errUnknownFormat = errors.New("found no common or combined log, JSON with an object on each line, MONITOR output " +
	"or CSV header; for CSV, name the columns with --time and --by")

// An entry is a call whose caller has no index yet.
type entry struct {
	caller            []byte
	hash              uint64 // of the caller
	nanos, cost, line int64
}

// A source reads the calls of one file.
type source struct {
	log    *Log
	name   string
	lines  *lineReader
	format format // nil until a line has shown it
	clock  clock

	caller, time, date, cost, method, path role

	fields         []field  // of the current line
	names          []string // of the widest line's fields, for errors
	calls, skipped int64

	batch         []entry // empty at the end of the file
	earliestNanos int64   // in the batch
}

func openSource(l *Log, input Input) (*source, error) {
	lines, err := newLineReader(input.Content)
	if err != nil {
		return nil, err
	}
	s := &source{log: l, name: input.Name, lines: lines, batch: make([]entry, batchCalls)}
	s.resetRoles()
	return s, s.fill()
}

func (s *source) resetRoles() {
	o := s.log.Options
	s.caller = role{option: "by", given: o.By, usual: addressNames}
	s.time = role{option: "time", given: o.Time, usual: timeNames}
	s.date = role{usual: []string{"date", "day"}}
	s.cost = role{option: "cost", given: o.Cost}
	s.method = role{option: "method", usual: methodNames}
	s.path = role{option: "path", usual: pathNames}
}

// fill reads the next batch.
func (s *source) fill() error {
	s.batch, s.earliestNanos = s.batch[:batchCalls], math.MaxInt64
	for n := 0; n < batchCalls; {
		e := &s.batch[n]
		e.line = s.lines.number + 1
		switch err := s.read(e); err {
		case nil:
			s.earliestNanos = min(s.earliestNanos, e.nanos)
			n++
		case errNoData:
		case errUnselected:
			s.log.Unselected++
		case io.EOF:
			s.batch = s.batch[:n]
			return s.finish()
		default:
			reason, isFault := err.(fault)
			if !isFault {
				return fmt.Errorf("line %d: %w", e.line, err)
			}
			s.log.skip(reason, s.name, e.line, s.lines.number-e.line+1)
			s.skipped++
			if s.format == nil && s.skipped > maxLeadingLines {
				return errUnknownFormat
			}
		}
	}
	return nil
}

// finish tells the log about the file, and fails if that lacks a field.
func (s *source) finish() error {
	if s.format == nil && s.skipped > 0 {
		return errUnknownFormat
	}
	if l := s.log; s.calls > 0 {
		l.Formats, l.By = appendNew(l.Formats, s.format.String()), appendNew(l.By, s.caller.name)
		l.LacksZone = l.LacksZone || s.clock.lacksZone
	}
	for _, r := range []*role{&s.method, &s.path, &s.caller, &s.time, &s.cost} {
		if err := r.missing(s.names); err != nil {
			return err
		}
	}
	return nil
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// detect takes the format that a line has, if any. It is asked until there is a call, since a title or
// a server's messages at its start can look like another format.
func (s *source) detect(line []byte) {
	var found format
	for _, f := range []format{&jsonLines{names: fieldNames{}}, monitor{}, combined{fieldNames{}}} {
		if _, err := f.split(nil, line); err != errFormat {
			found = f
			break
		}
	}
	if found != nil && s.format != nil && found.String() == s.format.String() {
		return
	}
	if found == nil {
		t := tableWithHeader(line, &s.time, &s.caller)
		if t == nil || s.caller.name != "" && s.time.name != "" {
			return
		}
		found = t
	}
	s.format, s.names = found, nil
	s.resetRoles()
	switch f := found.(type) {
	case *table: // with both roles settled, no row passes for another header
		s.caller.name, s.time.name = s.caller.find(f.header), s.time.find(f.header)
	case monitor:
		s.caller.usual, s.cost.given = []string{"key"}, cmp.Or(s.cost.given, "quantity")
	}
}

// readFields reads a line, or all lines of a row.
func (s *source) readFields() error {
	line, err := s.lines.next()
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(line)) == 0 {
		return errNoData
	}
	if s.format == nil || s.calls == 0 && s.lines.number <= maxLeadingLines {
		s.detect(line)
	}
	if s.format == nil {
		return errFormat
	}
	s.fields, err = s.format.split(s.fields[:0], line)
	for n := 1; err == errOpenQuote && n < maxRowLines && len(line) < MaxLineBytes; n++ {
		line = append(bytes.Clone(line), '\n')
		more, readErr := s.lines.next()
		if readErr == io.EOF {
			s.lines.number--
			break
		} else if readErr != nil {
			return readErr
		}
		line = append(line, more...)
		s.fields, err = s.format.split(s.fields[:0], line)
	}
	if err == nil && len(s.names) < len(s.fields) && len(s.fields) <= maxFieldNames {
		s.names = s.names[:0]
		for _, f := range s.fields {
			s.names = append(s.names, describe.Name(f.name))
		}
	}
	return err
}

func (s *source) read(e *entry) (err error) {
	if err = s.readFields(); err != nil {
		return err
	}
	if !s.hasMethod() || !s.hasPath() {
		return errUnselected
	}
	_, isMonitor := s.format.(monitor)
	switch name := s.caller.value(s.fields); {
	case isMonitor && s.caller.name == "key":
		e.caller = append(e.caller[:0], caller.Identity(string(name))...)
	case isAbsent(name):
		return errNoCaller
	default:
		e.caller = appendCaller(e.caller[:0], name)
	}
	e.nanos, err = s.readTime()
	if err != nil {
		return err
	}
	e.cost, err = s.readCost()
	if err != nil {
		return err
	} else if e.cost < 0 && !isMonitor {
		return errCost
	}
	if s.calls < sampleFirst || s.calls%sampleEvery == 0 {
		s.log.sample.add(s.fields)
	}
	s.calls++
	return nil
}

func (s *source) readTime() (int64, error) {
	stamp := s.time.value(s.fields)
	nanos, err := s.clock.read(stamp)
	if err == errTime { // the date may have a column of its own
		return s.clock.read(slices.Concat(s.date.value(s.fields), []byte(" "), stamp))
	}
	return nanos, err
}
