package server

import (
	"testing"
)

func TestSeveralLimits(t *testing.T) {
	parallel(t)
	const usage = "-ERR wrong number of arguments. Usage: cl.mthrottle <key> <max_burst> <count per period> <period> <quantity> [<key> *"
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, configure))
		for _, keys := range []string{"a b", "{u}a {u}b"} {
			a, b := keys[:len(keys)/2], keys[len(keys)/2+1:]
			dialogue{
				{"CL.MPROBE " + a + " 1 1 60 1 " + b + " 2 1 3600 1", "[0 0 -1 [[0 2 1 -1 60] [0 3 2 -1 3600]]]"},
				{"EXISTS " + a + " " + b, "0"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 2 1 3600 1", "[0 0 -1 [[0 2 1 -1 60] [0 3 2 -1 3600]]]"},
				{"CL.MTHROTTLE " + a + " 1 1 60 0 " + b + " 2 1 3600 2", "[0 1 -1 [[0 2 1 -1 60] [0 3 0 -1 10800]]]"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 2 1 3600 1", "[1 1 3* [[0 2 1 -1 60] [1 3 0 3600 10800]]]"},
				{"CL.MTHROTTLE " + a + " 1 1 60 3 " + b + " 2 1 3600 1", "[1 0 -1 [[1 2 1 -1 60] [1 3 0 3600 10800]]]"},
				{"CL.MTHROTTLE " + a + " 1 1 60 -1 " + b + " 2 1 3600 -3", "[0 0 -1 [[0 2 2 -1 0] [0 3 3 -1 0]]]"},
				{"EXISTS " + a + " " + b, "0"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " window 0 3600 1", "[1 1 -1 [[0 2 2 -1 0] [1 0 0 -1 0]]]"},
				{"EXISTS " + a + " " + b, "0"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 1 1 60", usage},
				{"CL.MTHROTTLE " + a + " 1 1 60", usage},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 1 x 60 1", "-ERR Couldn't parse as integer: x"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 1 0 60 1", "-ERR Zero rates are not supported"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 1 1 60 1 " + a + " 1 1 60 1", "-ERR limit 2 has the key of limit 0: each limit needs a key of its own"},
				{"EXISTS " + a + " " + b, "0"},
				{"MULTI", "OK"},
				{"CL.MTHROTTLE " + a + " 1 1 60 1 " + b + " 2 1 3600 1", "QUEUED"},
				{"CL.MPROBE " + a + " 1 1 60 2 " + b + " 2 1 3600 1", "QUEUED"},
				{"EXEC", "[[0 0 -1 [[0 2 1 -1 60] [0 3 2 -1 3600]]] [1 0 60000 [[1 2 1 60 60] [0 3 2 -1 3600]]]]"},
				{"DEL " + a + " " + b, "2"},
			}.run(t, c)
			script := "return redis.call('cl.mthrottle', KEYS[1], 1, 1, 60, 1, KEYS[2], 2, 1, 3600, 1)"
			if got, want := c.do("EVAL", script, "2", a, b), "[0 0 -1 [[0 2 1 -1 60] [0 3 2 -1 3600]]]"; got != want {
				t.Errorf("in a script: %s", got)
			}
			c.do("FLUSHALL")
		}
	})
}

// TestSixtyFourLimits is the most that a call may have.
func TestSixtyFourLimits(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, func(c *Config) { c.Shards = 3 }))
	words := []string{"CL.MTHROTTLE"}
	for i := range 64 {
		words = append(words, "key"+string(rune('0'+i)), "0", "1", "60", "1")
	}
	if got := c.do(words...); got[:8] != "[0 0 -1 " {
		t.Error(got)
	}
	if got := c.do(append(words, "another", "0", "1", "60", "1")...); got != "-ERR more than 64 limits" {
		t.Error(got)
	}
	if got := c.do("DBSIZE"); got != "64" {
		t.Errorf("%s keys are there", got)
	}
}

// TestLimitsOfManyKinds: WINDOW in the place of max_burst, what is there, what was spent, and milliseconds.
func TestLimitsOfManyKinds(t *testing.T) {
	parallel(t)
	const century = "3155760000" // a window that does not end during the test
	dialogue{
		{"CL.THROTTLE w WINDOW 3 " + century + " 2", "[0 3 1 -1 *]"},
		{"CL.THROTTLE w window 3 " + century + " 2", "[1 3 1 * *]"},
		{"CL.PROBE w Window 3 " + century, "[0 3 0 -1 *]"},
		{"CL.THROTTLE w 1 WINDOW 60", "-Cell error: Store error: Couldn't parse as integer: WINDOW"},
		{"CL.THROTTLE w WINDOW -1 60", "-ERR count is out of range*"},
		{"CL.THROTTLE w WINDOW 1000000001 1", "-ERR count is out of range*"},
		{"CL.THROTTLE w 2 1 60", "[1 3 0 * *]"}, // another kind of limit wants another key

		{"CL.TAKE t 9 1 60 4", "[4 10 6 -1 240]"},
		{"CL.TAKE t 9 1 60 8", "[6 10 0 60 600]"},
		{"CL.TAKE t 9 1 60 1", "[0 10 0 60 600]"},
		{"CL.TAKE t 9 1 60 -1", "-ERR quantity is out of range, must not be negative"},
		{"CL.TAKE t 9 1 60", "-ERR wrong number of arguments. Usage: cl.take <key> <max_burst> <count per period> <period> <quantity>"},
		{"CL.TAKE t 9 x 60 1", "-ERR Couldn't parse as integer: x"},
		{"CL.TAKE tw WINDOW 10 " + century + " 11", "[10 10 0 * *]"},

		{"CL.DEBIT d 1 1 60 1", "[0 2 1 -1 60]"},
		{"CL.DEBIT d 1 1 60 9", "[1 2 0 540 600]"},
		{"CL.THROTTLE d 1 1 60 0", "[1 2 0 480 600]"},
		{"CL.DEBIT d 1 1 60 -1", "[1 2 0 480 540]"},
		{"CL.DEBIT d 1 1 60 -8", "[0 2 1 -1 60]"},

		{"CL.PTHROTTLE p 1 1 3600000", "[0 2 1 -1 3600000]"},
		{"CL.PPROBE p 1 1 3600000", "[0 2 0 -1 7*]"},
		{"CL.PTHROTTLE p 1 1 3600000 2", "[1 2 1 3* 3*]"},
		{"CL.PTAKE p 1 1 3600000 2", "[1 2 0 3* 7*]"},
		{"CL.PDEBIT p 1 1 3600000 1", "[1 2 0 7* 1*]"},
		{"CL.PTHROTTLE p 1 1", "-ERR wrong number of arguments. Usage: cl.pthrottle <key> *"},
		{"CL.THROTTLE p 0 1 60", "[1 1 0 * *]"}, // in seconds again, on the short path
		{"CL.THROTTLE q 0 1 60", "[0 1 0 -1 60]"},
	}.run(t, dial(t, startServer(t, nil)))
}

// TestShortCallsBehindOthers: what a call of CL.THROTTLE finds in the memory of an earlier one has no effect on it.
func TestShortCallsBehindOthers(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	for range 3 {
		c.send(encode("CL.PTHROTTLE", "a", "WINDOW", "5", "3600000", "0"))
		c.reply()
		if got := c.do("CL.THROTTLE", "b", "9", "1", "60", "1"); got[:6] != "[0 10 " {
			t.Error(got)
		}
	}
}
