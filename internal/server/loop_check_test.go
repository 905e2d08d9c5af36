package server

import "testing"

// TestCheck: states that contradict each other are found.
func TestCheck(t *testing.T) {
	for name, spoil := range map[string]func(l *loop, c *conn){
		"forgotten":       func(_ *loop, c *conn) { c.readable = true },
		"queued, it says": func(_ *loop, c *conn) { c.queued = true },
		"queued twice": func(l *loop, c *conn) {
			l.enqueue(c)
			l.turns.push(c)
		},
		"full of nothing": func(l *loop, c *conn) { c.full, l.full[c] = true, struct{}{} },
		"closed":          func(_ *loop, c *conn) { c.life = closed },
		"in a step":       func(l *loop, _ *conn) { l.holds = []bool{true} },
	} {
		s := newStage(t)
		c, _ := s.join()
		s.check()
		spoil(s.loop, c)
		func() {
			defer func() {
				if recover() == nil {
					t.Error(name, "is not found")
				}
			}()
			s.check()
		}()
	}
}
