package scriptstore

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/script/scriptlog"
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

// newStore returns a store with room for three scripts of numbered, and the changes that it records.
func newStore(t *testing.T) (s *Store, recorded *[]scriptlog.Change) {
	var decoder scriptlog.Decoder
	s, recorded = &Store{Cache: script.New(script.Options{MaxCacheBytes: 8000}), Warn: t.Logf}, new([]scriptlog.Change)
	s.Record = func(words [][]byte) { *recorded = append(*recorded, decoder.Decode(words[2])) }
	return s, recorded
}

// numbered returns a script of 1,000 bytes for each number.
func numbered(numbers ...int) (texts []string) {
	for _, n := range numbers {
		texts = append(texts, fmt.Sprintf("return %-993d", n))
	}
	return texts
}

func shaOf(text string) []byte { return fmt.Appendf(nil, "%x", sha1.Sum([]byte(text))) }

func restore(s *Store, texts []string) { s.Prepare(setOf(texts), true)() }

func setOf(texts []string) *scriptlog.Set {
	var set scriptlog.Set
	for _, text := range texts {
		set.Apply(scriptlog.Change{Verb: scriptlog.Load, Text: text})
	}
	return &set
}

func addLater(t *testing.T, s *Store, texts []string) {
	for _, text := range texts {
		p, err := s.Cache.Load([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		s.AddLater(p)
	}
}

func TestPromoteStoresWhatWasUsedLast(t *testing.T) {
	s, recorded := newStore(t)
	addLater(t, s, numbered(1, 2, 3, 4, 5))
	s.Find(shaOf(numbered(1)[0]))
	s.Promote()
	if got := s.Texts(); !slices.Equal(got, numbered(4, 5, 1)) || len(*recorded) != 3 {
		t.Errorf("%d records store %.10q, want 3 for the scripts 4, 5 and 1", len(*recorded), got)
	}
	if s.Promote() {
		t.Error("a second promotion stores more scripts")
	}
}

// Cluster clients load a script on all nodes, in any order.
func TestPromoteLeavesWhatTheMasterHasDropped(t *testing.T) {
	s, _ := newStore(t)
	texts := numbered(1, 2)
	addLater(t, s, texts[:1])
	restore(s, texts)
	addLater(t, s, texts[1:])
	for _, text := range texts {
		s.Apply(scriptlog.Change{Verb: scriptlog.Drop, Text: string(shaOf(text))})
	}
	if s.Promote() {
		t.Errorf("the promotion stores %.10q again", s.Texts())
	}
}

func TestScriptsOfRedisTakeOnlyFreeRoom(t *testing.T) {
	s, _ := newStore(t)
	warnings := 0
	s.Warn = func(string, ...any) { warnings++ }
	restore(s, numbered(1))
	for want, fromRedis := range [][]string{numbered(2, 1, 3), numbered(2, 3, 4, 5)} {
		s.Prepare(setOf(fromRedis), false)()
		stored := slices.Sorted(slices.Values(s.Texts()))
		if !slices.Equal(stored, numbered(1, 2, 3)) || s.Cache.Count() != 3 || warnings != want {
			t.Errorf("after %.10q, it stores %.10q, caches %d and has warned %d times; want the scripts 1 to 3 and %d warnings",
				fromRedis, stored, s.Cache.Count(), warnings, want)
		}
	}
}

func TestFirstUseCompilesOnce(t *testing.T) {
	s, _ := newStore(t)
	eager, _ := newStore(t)
	texts := numbered(1)
	restore(s, texts)
	before := s.Cache.CacheBytes()
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			if s.Find(shaOf(texts[0])) == nil {
				t.Error("the script is not found")
			}
		})
	}
	callers.Wait()
	addLater(t, eager, texts)
	if got, want := s.Cache.CacheBytes(), eager.Cache.CacheBytes(); got != want || before >= want {
		t.Errorf("the script takes %d bytes before its first use and %d after it, want less than %d and then that", before, got, want)
	}
}

func TestLoadChecksAStoredScript(t *testing.T) {
	s, _ := newStore(t)
	restore(s, []string{"return +"})
	if _, err := s.Cache.Load([]byte("return +")); err == nil {
		t.Error("EVAL would run a stored script that does not compile")
	}
}

func TestRecordMissing(t *testing.T) {
	master, recorded := newStore(t)
	restore(master, numbered(1, 2, 3))
	for _, row := range []struct{ replica, want []string }{
		{nil, numbered(1, 2, 3)},
		{numbered(2, 9), numbered(1, 3)},
		{numbered(3, 2, 1), nil},
		{numbered(6, 7, 8, 9), nil}, // it is full
	} {
		replica, _ := newStore(t)
		restore(replica, row.replica)
		*recorded = nil
		if list, ok := ParseList([]byte(replica.List())); ok {
			master.RecordMissing(list)
		}
		var got []string
		for _, change := range *recorded {
			got = append(got, change.Text)
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("a replica that was given %.10q gets %.10q, want %.10q", row.replica, got, row.want)
		}
	}
}

func TestParseListRefusesOtherWords(t *testing.T) {
	for _, word := range []string{"eof", listPrefix + "short", listPrefix + strings.Repeat("x", maxListBytes+nameBytes)} {
		if _, ok := ParseList([]byte(word)); ok {
			t.Errorf("%.30q of %d bytes is taken for a list", word, len(word))
		}
	}
}
