package replication

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	first  = "1111111111111111111111111111111111111111"
	second = "2222222222222222222222222222222222222222"
)

// rest reads everything that the reader has not had.
func rest(t *testing.T, r *Reader) (all []byte) {
	t.Helper()
	for {
		data, ok := r.Next()
		if !ok {
			t.Fatal("the reader is lost")
		}
		if len(data) == 0 {
			return all
		}
		all = append(all, data...)
		r.Pass(len(data))
	}
}

// TestResume: who may go on, at the edges of what the stream has.
func TestResume(t *testing.T) {
	s := NewStream(History{ID: first, Offset: 1000}, chunkBytes)
	s.SetRelayed(true)
	s.Relay(bytes.Repeat([]byte("a"), 3*chunkBytes), 0)
	branched := s.Offset()
	s.Branch(second)
	s.Relay([]byte("bbb"), 0)
	begin, length := s.Backlog()
	if begin != 1000+2*chunkBytes || length != chunkBytes+3 {
		t.Fatalf("the backlog has %d bytes from %d", length, begin)
	}
	for _, c := range []struct {
		id     string
		offset int64
		ok     bool
	}{
		{second, begin, true},
		{second, begin - 1, false},
		{second, branched + 3, true},
		{second, branched + 4, false},
		{first, begin, true},
		{first, branched, true},
		{first, branched + 1, false},
		{strings.Repeat("3", 40), branched, false},
		{"", branched, false},
		{"?", -2, false},
	} {
		r, history := s.Resume(c.id, c.offset, true)
		if (r != nil) != c.ok || history.ID != second {
			t.Errorf("%.1s from %d: %v, %+v", c.id, c.offset, r != nil, history)
		}
		if r != nil {
			if got := rest(t, r); int64(len(got)) != branched+3-c.offset {
				t.Errorf("%.1s from %d gets %d bytes", c.id, c.offset, len(got))
			}
			r.Close()
		}
	}
	r, _ := s.Follow()
	s.Restart(History{ID: first})
	if _, ok := r.Next(); ok {
		t.Error("a reader outlives the stream that it reads")
	}
	if r, _ := s.Resume(second, 0, true); r != nil {
		t.Error("a history outlives its stream")
	}
}

// TestResumeAfterRepeatedFullResync: the offset does not tell whether a replica has the keys from
// before a full resync that ended where the stream already was.
func TestResumeAfterRepeatedFullResync(t *testing.T) {
	here := History{ID: first, Offset: 1000}
	for name, c := range map[string]struct {
		restarts []History
		resumes  bool
	}{
		"same place":    {[]History{here}, false},
		"keys dropped":  {[]History{{ID: second}, here}, false},
		"later offset":  {[]History{{ID: first, Offset: 500}, here}, true},
		"other history": {[]History{{ID: second, Offset: 1000}, here}, true},
	} {
		s := NewStream(here, chunkBytes)
		s.SetRelayed(true)
		for _, history := range c.restarts {
			s.Restart(history)
		}
		s.Relay([]byte("a"), 0)
		if r, _ := s.Resume(first, 1000, true); (r != nil) != c.resumes {
			t.Errorf("%s: resumes: %v", name, r != nil)
		}
		if r, _ := s.Resume(first, 1001, true); r == nil {
			t.Errorf("%s: a replica that has followed since needs a full resync", name)
		}
	}
}

// TestHas: what a stream has of another history does not count, however much that is.
func TestHas(t *testing.T) {
	s := NewStream(History{ID: first, Offset: 1000}, chunkBytes)
	if !s.Has(first, 1000) || s.Has(first, 1001) || s.Has(second, 0) {
		t.Error("a stream does not know what it has had")
	}
}

// TestReaders: each gets all bytes from its place on, whatever the others do, and the backlog keeps no more than it must.
func TestReaders(t *testing.T) {
	for seed := range testenv.Sizes[uint64](4, 20, 20) {
		random := rand.New(rand.NewPCG(seed, 1))
		size := random.Int64N(4 * chunkBytes)
		s := NewStream(History{ID: first}, size)
		s.SetRelayed(true)
		var sent []byte
		type reader struct {
			*Reader
			at int
		}
		var readers []reader
		for range 2000 {
			switch random.IntN(8) {
			case 0:
				r, place := s.Follow()
				readers = append(readers, reader{r, int(place.Offset)})
			case 1:
				if n := len(readers); n > 0 {
					readers[n-1].Close()
					readers = readers[:n-1]
				}
			case 2, 3, 4:
				for i := range readers {
					r := &readers[i]
					data, _ := r.Next()
					data = data[:random.IntN(len(data)+1)]
					if !bytes.Equal(data, sent[r.at:r.at+len(data)]) {
						t.Fatalf("seed %d: other bytes at %d", seed, r.at)
					}
					r.Pass(len(data))
					r.at += len(data)
					if r.Behind() != int64(len(sent)-r.at) {
						t.Fatalf("seed %d: %d behind at %d of %d", seed, r.Behind(), r.at, len(sent))
					}
				}
			default:
				data := make([]byte, random.IntN(chunkBytes/4))
				for i := range data {
					data[i] = byte(random.Uint32())
				}
				s.Relay(data, 0)
				sent = append(sent, data...)
			}
			needed := len(sent)
			for _, r := range readers {
				needed = min(needed, r.at)
			}
			begin, length := s.Backlog()
			if most := max(size, int64(len(sent)-needed)) + chunkBytes; length > most || begin+length != int64(len(sent)) {
				t.Fatalf("seed %d: %d bytes are kept from %d, %d are needed at most", seed, length, begin, most)
			}
		}
	}
}

// TestRelayed: a replica's stream has its master's bytes and no others, so a new reader is told in which database they go on.
func TestRelayed(t *testing.T) {
	s := NewStream(History{ID: first, Offset: 7}, 1<<20)
	s.SetRelayed(true)
	s.Relay([]byte("abc"), 5)
	r, place := s.Follow()
	if place.ID != first || place.Offset != 10 || place.DB != 5 {
		t.Errorf("the stream is at %+v", place)
	}
	s.Ping(1)
	s.Relay([]byte("def"), 5)
	if got := rest(t, r); string(got) != "def" {
		t.Errorf("the reader gets %q", got)
	}
	s.Branch(second)
	s.SetRelayed(false)
	if !r.IsLost() {
		t.Error("the reader does not learn that there is another master")
	}
	a := s.Feed(true)
	a.Delete(5, 0, []byte("k"))
	a.HandOver()
	r, _ = s.Resume(first, 13, true)
	if got := show(rest(t, r)); got != "SELECT 5 DEL k" {
		t.Errorf("the new master goes on with %q", got)
	}
}

// TestReclaimed: a replica that keeps dead keys until it is told can go on only where the stream has told of all that died.
func TestReclaimed(t *testing.T) {
	s := NewStream(History{ID: first, Offset: 100}, 1<<20)
	resumes := func(offset int64) bool {
		if r, _ := s.Resume(first, offset, true); r == nil {
			t.Errorf("a replica that reclaims dead keys can't go on from %d", offset)
		}
		r, _ := s.Resume(first, offset, false)
		return r != nil
	}
	s.Ping(1)
	if s.TellsReclaimed() || resumes(s.Offset()) {
		t.Error("the stream has told of nothing, and a Redis goes on with it")
	}
	from := s.Offset()
	s.TellReclaimed(true)
	s.Ping(2)
	s.TellReclaimed(true) // it does already
	if !s.TellsReclaimed() || resumes(from-1) || !resumes(from) || !resumes(s.Offset()) {
		t.Errorf("a Redis can't go on from %d, or can from before", from)
	}
	s.Restart(History{ID: first, Offset: 7})
	if !s.TellsReclaimed() || !resumes(7) {
		t.Error("the stream does not go on telling in another history")
	}
	s.TellReclaimed(false)
	if s.TellsReclaimed() || resumes(7) {
		t.Error("the stream does not stop telling")
	}
}

// show writes a stream as one line.
func show(stream []byte) string {
	var words []string
	for _, line := range strings.Split(string(stream), "\r\n") {
		if line != "" && line[0] != '*' && line[0] != '$' {
			words = append(words, line)
		}
	}
	return strings.Join(words, " ")
}

// TestFeeds: what shards change, as it arrives: one SELECT for each change of database, and transactions for steps over shards.
func TestFeeds(t *testing.T) {
	s := NewStream(History{ID: first}, 1<<20)
	a, b := s.Feed(true), s.Feed(false)
	r, _ := s.Follow()
	expect := func(want string) {
		t.Helper()
		if got := show(rest(t, r)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	if a.HandOver() != 0 {
		t.Error("nothing has an offset")
	}
	a.Set(0, 0, []byte("k"), 1_900_000_000_000_000_001)
	b.Delete(0, 0, []byte("l"))
	if b.HandOver(); a.HandOver() != s.Offset() {
		t.Error("not the offset after the change")
	}
	expect("SELECT 0 DEL l SET k 1900000000000000001 PXAT 1900000000001")

	a.Delete(0, 0, []byte("before"))
	offset := Step([]*Feed{b, a}, func() {
		b.Delete(2, 0, []byte("m"))
		for _, f := range []*Feed{b, a} {
			f.Flush(2)
		}
		for _, f := range []*Feed{b, a} {
			f.Swap(0, 3)
		}
		b.Delete(3, 0, []byte("n"))
	})
	expect("DEL before SELECT 2 MULTI DEL m FLUSHDB SWAPDB 0 3 SELECT 3 DEL n EXEC")
	if offset != s.Offset() {
		t.Error("not the offset after the step")
	}
	Step([]*Feed{b, a}, func() { b.Delete(3, 0, []byte("o")) })
	if Step([]*Feed{a, b}, func() {}) != 0 {
		t.Error("a step without changes has an offset")
	}
	s.Ping(17)
	expect("DEL o PING 17")
	s.Branch(second)
	if _, ok := r.Next(); ok {
		t.Error("a replica does not learn the new id")
	}
	r, _ = s.Resume(first, s.Offset(), true)
	b.Delete(3, 0, []byte("p"))
	b.HandOver()
	expect("SELECT 3 DEL p")
	if place := s.Place(); place.ID != second || place.Offset != s.Offset() || place.DB != 3 {
		t.Errorf("the stream is at %+v", place)
	}
}
