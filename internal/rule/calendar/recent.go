package calendar

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/gcra"
)

// recentWords is how many words a Recent holds: comparing with all of them is still quicker than Parse.
const recentWords = 8

// A Recent remembers what ParseInRule has made of the last few words. The zero Recent is ready, and one
// goroutine may use it at a time.
type Recent struct {
	words     [recentWords][]byte
	calendars [recentWords]*gcra.Calendar
	next      int // the place that is reused next

	Used *atomic.Bool // unless nil, is set when Find has parsed a calendar
}

// Find returns the calendar that ParseInRule does, or nil for an error. It does not keep word.
func (r *Recent) Find(word []byte) *gcra.Calendar {
	for i := range r.words {
		if string(r.words[i]) == string(word) {
			return r.calendars[i]
		}
	}
	c, err := ParseInRule(word)
	if err != nil {
		return nil
	}
	if r.Used != nil && !r.Used.Load() {
		r.Used.Store(true)
	}
	r.words[r.next], r.calendars[r.next] = append(r.words[r.next][:0], word...), c
	r.next = (r.next + 1) % recentWords
	return c
}
