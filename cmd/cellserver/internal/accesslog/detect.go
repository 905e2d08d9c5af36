package accesslog

import (
	"errors"
	"io"
	"slices"
)

var (
	errUnknownFormat = errors.New("found no common or combined log, JSON, CSV header or other known format: " +
		"give nginx's or Apache's format string with --log-format, or name the columns of CSV with --time and --by")
	errOtherFormat = errors.New("no line has the format of --log-format")
)

const (
	wrappingProbes = 40 // lines, spread over a survey, that are checked for wrappings
	maxHeaders     = 10 // lines that are tried as the header of CSV
)

// detect returns the layout that finds the most requests in a preview, and the number of the last
// line that it has seen. It tries each format at each depth of wrapping.
func (l *Log) detect(preview lineReader) (best *layout, lastLine int64) {
	var lines, probes [][]byte
	for in := preview; len(lines) < surveyLines; {
		line, err := in.next()
		if err == io.EOF {
			break
		}
		if lastLine = in.number; len(line) > 0 {
			lines = append(lines, line)
		}
	}
	for i := 0; i < len(lines); i += 1 + len(lines)/wrappingProbes {
		probes = append(probes, lines[i])
	}
	formats := knownFormats()
	if l.Options.Format != nil {
		formats = []Format{*l.Options.Format}
	}
	found := findWrappings(probes)
	best = l.bestLayout(preview, nil, formats)
	for i, w := range found {
		if inner := l.bestLayout(preview, found[:i+1], formats); inner.beats(best) || !w.isAmbiguous && !best.beats(inner) {
			best = inner
		}
	}
	if l.Options.Format == nil && !best.readsNearlyAll() {
		if t := l.bestLayout(preview, nil, l.tables(lines)); t != nil && t.beats(best) {
			best = t
		}
	}
	return best, lastLine
}

func (l *Log) bestLayout(preview lineReader, wrappings []wrapping, formats []Format) (best *layout) {
	for _, f := range formats {
		lines := preview
		s := newSurvey(recordReader{lines: &lines, wrappings: wrappings, format: f.newReader()}, l.names)
		if next := newLayout(&l.Options, s, wrappings, f.newReader()); best == nil || next.beats(best) {
			best = next
		}
		if best.readsNearlyAll() {
			break
		}
	}
	return best
}

// tables returns a format for each line that may be the header of CSV.
func (l *Log) tables(lines [][]byte) (formats []Format) {
	wanted := slices.Concat(timeNames, addressNames)
	for _, given := range []string{l.Options.Time, l.Options.By, l.Options.Address} {
		if given != "" {
			wanted = append(wanted, plainName(given))
		}
	}
	// This sees every cell of a file that is no log, so it does without the cost of parseFieldName.
	fits := func(f field) bool {
		return len(f.name) < maxPathBytes && (&fieldName{aliases: aliasesOf(f.name)}).isOneOf(wanted...)
	}
	for i := 0; i < len(lines) && len(formats) < maxHeaders; i++ {
		if t := tableWithHeader(lines[i], fits); t != nil {
			formats = append(formats, Format{newReader: func() format { return t }})
		}
	}
	return formats
}
