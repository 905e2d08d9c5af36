package gcra

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// midnight is the first one after start, which is 08:00 UTC.
const midnight = 16 * time.Hour

// budgetStories are calls of several commands: throttle, pthrottle (milliseconds), take and debit.
var budgetStories = []struct {
	name  string
	steps []step
}{
	{"a budget per day is whole again at midnight", []step{
		{0, "throttle k WINDOW 1000 86400 700", "0 1000 300 -1 57600"},
		{time.Hour, "throttle k WINDOW 1000 86400 301", "1 1000 300 54000 54000"},
		{time.Hour, "throttle k WINDOW 1000 86400 300", "0 1000 0 -1 54000"},
		{time.Hour, "throttle k WINDOW 1000 86400 1001", "1 1000 0 -1 54000"}, // never
		{midnight - 1, "throttle k WINDOW 1000 86400", "1 1000 0 1 1"},
		{midnight, "throttle k WINDOW 1000 86400", "0 1000 999 -1 86400"},
	}},
	{"a window lets its count pass on either side of its end, a bucket doesn't", []step{
		{midnight - 1, "throttle w WINDOW 60 60 60", "0 60 0 -1 1"},
		{midnight, "throttle w WINDOW 60 60 60", "0 60 0 -1 60"},
		{midnight - 1, "throttle b 59 60 60 60", "0 60 0 -1 60"},
		{midnight, "throttle b 59 60 60 60", "1 60 0 60 60"},
	}},
	{"tokens given back to a window", []step{
		{0, "throttle k WINDOW 10 60 -1", "0 10 10 -1 0"},
		{0, "throttle k WINDOW 10 60 4", "0 10 6 -1 60"},
		{0, "throttle k WINDOW 10 60 -3", "0 10 9 -1 60"},
		{0, "throttle k WINDOW 10 60 -3", "0 10 10 -1 0"},
		{0, "throttle k WINDOW 10 60 0", "0 10 10 -1 0"},
	}},
	{"a window's count lowered below what was taken: it refuses a look too, but can be given back to", []step{
		{0, "throttle k WINDOW 10 60 9", "0 10 1 -1 60"},
		{0, "throttle k WINDOW 5 60 1", "1 5 0 60 60"},
		{0, "throttle k WINDOW 5 60 0", "1 5 0 60 60"},
		{0, "throttle k WINDOW 5 60 -1", "0 5 0 -1 60"},
		{0, "throttle k WINDOW 5 60 -4", "0 5 1 -1 60"},
	}},
	{"a count of 0 refuses all", []step{
		{0, "throttle k WINDOW 0 60", "1 0 0 -1 0"},
		{0, "throttle k WINDOW 0 60 0", "0 0 0 -1 0"},
		{0, "take k WINDOW 0 60 5", "0 0 0 -1 0"},
	}},
	{"a batch takes what is there", []step{
		{0, "take k 99 100 10 60", "60 100 40 -1 6"},
		{0, "take k 99 100 10 60", "40 100 0 1 10"}, // the next token comes in 100 ms
		{0, "take k 99 100 10 60", "0 100 0 1 10"},
		{5 * time.Second, "take k 99 100 10 60", "50 100 0 1 10"},
		{5 * time.Second, "take day WINDOW 100 86400 60", "60 100 40 -1 57595"},
		{5 * time.Second, "take day WINDOW 100 86400 60", "40 100 0 57595 57595"},
		{5 * time.Second, "take day WINDOW 100 86400 60", "0 100 0 57595 57595"},
	}},
	{"tokens of a language model: an estimate is reserved, the rest is charged or given back when the answer is there", []step{
		{0, "throttle k 9999 1000 1 6000", "0 10000 4000 -1 6"},
		{time.Second, "debit k 9999 1000 1 2500", "0 10000 2500 -1 8"}, // it took 8,500
		{time.Second, "throttle k 9999 1000 1 2000", "0 10000 500 -1 10"},
		{2 * time.Second, "throttle k 9999 1000 1 -1200", "0 10000 2700 -1 8"}, // it took 800
		{2 * time.Second, "debit k 9999 1000 1 5700", "1 10000 0 4 13"},        // 3,000 more than there were
		{2 * time.Second, "throttle k 9999 1000 1", "1 10000 0 4 13"},
		{5 * time.Second, "throttle k 9999 1000 1", "1 10000 0 1 10"},
		{5*time.Second + time.Millisecond, "throttle k 9999 1000 1", "0 10000 0 -1 10"},
	}},
	{"what was spent past a budget per day is forgotten at midnight", []step{
		{0, "debit k WINDOW 100 86400 250", "1 100 0 57600 57600"},
		{0, "throttle k WINDOW 100 86400", "1 100 0 57600 57600"},
		{midnight, "throttle k WINDOW 100 86400", "0 100 99 -1 86400"},
	}},
	{"periods and waits in milliseconds", []step{
		{0, "pthrottle k 0 10 1000", "0 1 0 -1 100"},
		{1, "pthrottle k 0 10 1000", "1 1 0 100 100"},
		{time.Millisecond, "pthrottle k 0 10 1000", "1 1 0 99 99"},
		{time.Millisecond, "throttle k 0 10 1", "1 1 0 1 1"}, // the same limit in seconds, on the same key
		{100 * time.Millisecond, "pthrottle k 0 10 1000", "0 1 0 -1 100"},
		{1900 * time.Millisecond, "pthrottle w WINDOW 1 500", "0 1 0 -1 100"},
		{1900 * time.Millisecond, "pthrottle w WINDOW 1 500", "1 1 0 100 100"},
		{2000 * time.Millisecond, "pthrottle w WINDOW 1 500", "0 1 0 -1 500"},
	}},
}

func TestBudgetStories(t *testing.T) {
	commands := map[string]struct {
		function decider
		unit     Unit
	}{"throttle": {Decide, Seconds}, "pthrottle": {Decide, Milliseconds}, "take": {Take, Seconds}, "debit": {Debit, Seconds}}
	for _, story := range budgetStories {
		t.Run(story.name, func(t *testing.T) {
			keys := store{}
			for i, step := range story.steps {
				words := strings.Fields(step.call)
				command := commands[words[0]]
				decision, err := keys.apply(t, command.function, command.unit, start+int64(step.at), words[1:])
				integers := reply(decision)
				if words[0] == "take" {
					integers[0] = decision.Taken
				}
				got := strings.Trim(fmt.Sprint(integers), "[]")
				if err != nil {
					got = err.Error()
				}
				if got != step.want {
					t.Errorf("step %d, at %v: %s: got %q, want %q", i, step.at, step.call, got, step.want)
				}
			}
		})
	}
}
