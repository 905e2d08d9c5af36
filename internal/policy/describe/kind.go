package describe

import "strings"

// A Kind is what a key holds.
type Kind string

// The kinds of keys.
const (
	KindNone      Kind = "none"
	KindTimestamp Kind = "timestamp" // a bucket and a fixed window cannot be told apart
	KindSliding   Kind = "sliding"
	KindLog       Kind = "log"
	KindPermits   Kind = "permits"
	KindString    Kind = "string"
)

// FindKind returns the kind of a key, and the reply of inspect for that kind. A missing key and a
// timestamp cause no error reply.
func FindKind(inspect func(limit ...string) (map[string]any, error)) (Kind, map[string]any, error) {
	for _, probe := range []struct {
		kind  Kind
		limit string
	}{
		{KindTimestamp, "0 1 1"},
		{KindPermits, "PERMITS 0"},
		{KindTimestamp, "0 1 1"}, // a busy bucket may have come back since the first try
		{KindLog, "LOG 1 1000000000"},
		{KindSliding, "SLIDING 1 1"},
	} {
		standing, err := inspect(strings.Fields(probe.limit)...)
		switch {
		case err != nil && strings.HasPrefix(err.Error(), "WRONGTYPE"):
		case err != nil:
			return KindNone, nil, err
		case standing["full_in"] != nil, probe.kind == KindSliding: // which counts nothing under another period
			return probe.kind, standing, nil
		case probe.kind != KindTimestamp: // a string with a time in the past reads as a full bucket too
			return KindNone, nil, nil
		}
	}
	return KindString, nil, nil
}
