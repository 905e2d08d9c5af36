package logqueue

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// An output keeps what it is given, and calls before ahead of each write.
type output struct {
	before func(write int) error

	mu     sync.Mutex
	writes int
	text   string
}

func (o *output) Write(p []byte) (int, error) {
	if o.writes++; o.before != nil {
		if err := o.before(o.writes); err != nil {
			return 0, err
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text += string(p)
	return len(p), nil
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text
}

func TestFinishAccountsForEveryLine(t *testing.T) {
	const onSpare = "test: dropped %d lines of the log, since its output was too slow or failed\n"
	for name, c := range map[string]struct {
		delay           time.Duration // of each write
		stuckAt, failAt int           // the number of a write
		isSpareStuck    bool
		log, spare      string
	}{
		"quick":      {log: "a\nb\nc\nd\ndropped 3\ne\n"},
		"slow":       {delay: 400 * time.Millisecond, log: "a\nb\nc\ndropped 5\n"},
		"stuck":      {stuckAt: 2, log: "a\n", spare: fmt.Sprintf(onSpare, 7)},
		"failing":    {failAt: 2, log: "a\nd\ndropped 3\ne\n", spare: fmt.Sprintf(onSpare, 2)},
		"no notice":  {failAt: 4, log: "a\nb\nc\nd\ne\n", spare: fmt.Sprintf(onSpare, 3)},
		"both stuck": {stuckAt: 1, isSpareStuck: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ended := make(chan struct{})
				defer close(ended)
				log, spare := new(output), new(output)
				log.before = func(write int) error {
					switch write {
					case c.stuckAt:
						<-ended
					case c.failAt:
						return io.ErrClosedPipe
					}
					time.Sleep(c.delay)
					return nil
				}
				if c.isSpareStuck {
					spare.before = func(int) error { <-ended; return nil }
				}
				w := New(log, func(dropped int) []byte { return fmt.Appendln(nil, "dropped", dropped) })
				for _, lines := range []string{"a\n", "b\nc\n", "d\n", strings.Repeat(strings.Repeat("x", MaxBytes)+"\n", 3), "e\n"} {
					_, _ = io.WriteString(w, lines)
				}
				w.Finish(time.After, 500*time.Millisecond, spare, "test")
				if log.String() != c.log || spare.String() != c.spare {
					t.Errorf("the log has %q and the spare output %q, want %q and %q", log, spare, c.log, c.spare)
				}
			})
		})
	}
}
