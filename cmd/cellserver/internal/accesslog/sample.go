package accesslog

import (
	"maps"
	"regexp"
	"slices"
)

const (
	// The sample has the first calls of each file, and a few of the rest.
	sampleFirst, sampleEvery = 200, 997
	maxSampleValues          = 100
)

// A sample has some values of each field that could name a caller.
type sample map[string]map[string]bool

var (
	callerField = regexp.MustCompile(`(?i)(key|user|user.?name|customer|tenant|account|client|authorization)(.?id)?$`)
	serverField = regexp.MustCompile(`(?i)upstream|service|server|local|vhost`)
)

func (s sample) add(fields []field) {
	for _, f := range fields {
		if isAbsent(f.value) || len(s[f.name]) == maxSampleValues {
			continue
		}
		if s[f.name] == nil {
			if len(s) == maxFieldNames || serverField.MatchString(f.name) || !isAddress(f.value) && !callerField.MatchString(f.name) {
				continue
			}
			s[f.name] = map[string]bool{}
		}
		s[f.name][string(appendCaller(nil, f.value))] = true
	}
}

// BetterField returns the unused field that tells the most callers apart, or "".
func (l *Log) BetterField() (best string) {
	most := 1
	for _, name := range slices.Sorted(maps.Keys(l.sample)) {
		isCopy := slices.ContainsFunc(l.By, func(used string) bool { return maps.Equal(l.sample[used], l.sample[name]) })
		if n := len(l.sample[name]); n > most && !isCopy {
			best, most = name, n
		}
	}
	return best
}
