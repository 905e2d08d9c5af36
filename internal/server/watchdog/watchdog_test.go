package watchdog

import "testing"

// TestStalls: ( begins work, ) ends it, + advances it and e excuses it. The rest are checks, which find
// that all is well (.), that the work is slow (?), or that it has stalled (!).
func TestStalls(t *testing.T) {
	for _, script := range []string{
		".....",
		".(.??!!).....",
		"(.??+.??+.??!+.",
		"(.??)(.??)(.",
		"(.??e.??e.??!",
		"(.?(?!).??!).",
	} {
		var d Watchdog
		var idle, w Work
		d.Watch(&idle, "idle")
		d.Watch(&w, "stuck")
		for i, letter := range script {
			if do := map[rune]func(){'(': w.Begin, ')': w.End, '+': w.Advance, 'e': d.Excuse}[letter]; do != nil {
				do()
				continue
			}
			d.Check(3 * Interval)
			if d.IsSlow() != (letter != '.') || d.Stall() != map[rune]string{'!': "stuck"}[letter] {
				t.Errorf("after %s: slow %t, stall %q", script[:i+1], d.IsSlow(), d.Stall())
			}
		}
	}
}
