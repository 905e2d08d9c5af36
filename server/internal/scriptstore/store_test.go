package scriptstore

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/internal/scriptlog"
	"github.com/cellserver/cellserver/script"
)

// A replica's own AOF must have each change, or its restart would bring back other scripts than it had.
func TestReplicaRecordsWhatItApplies(t *testing.T) {
	var decoder scriptlog.Decoder
	var recorded []scriptlog.Change
	s := Store{Cache: script.New(script.Options{}), Warn: t.Errorf}
	s.Record = func(words [][]byte) { recorded = append(recorded, decoder.Decode(words[2])) }
	const first, second = "return 1", "return 2"
	for _, step := range []struct {
		change scriptlog.Change
		stored []string
	}{
		{scriptlog.Change{Verb: scriptlog.Load, Text: first}, []string{first}},
		{scriptlog.Change{Verb: scriptlog.Load, Text: second}, []string{first, second}},
		{scriptlog.Change{Verb: scriptlog.Drop, Text: fmt.Sprintf("%x", sha1.Sum([]byte(first)))}, []string{second}},
		{scriptlog.Change{Verb: scriptlog.Flush}, nil},
	} {
		recorded = nil
		s.Apply(step.change)
		if !slices.Equal(recorded, []scriptlog.Change{step.change}) {
			t.Errorf("%v is recorded as %v", step.change, recorded)
		}
		if got := s.Texts(); !slices.Equal(got, step.stored) {
			t.Errorf("after %v, the stored scripts are %q, want %q", step.change, got, step.stored)
		}
	}
}
