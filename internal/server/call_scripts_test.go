package server

import "testing"

// Looking ahead must leave the input as it is, whatever follows a script and wherever it is cut.
func TestPreloadScriptsLeavesInput(t *testing.T) {
	s := newStage(t)
	s.fill(0, 10)
	c, _ := s.join()
	const inline = "ECHO \"a\\x41\"\r\n"
	for _, next := range []string{
		"", "*0\r\n", "*-1\r\n", "*3\r\n:1\r\n", encodeLines("PING"), encodeLines("EVAL return 9 key:1"), encodeLines("EVAL return -1"),
	} {
		input := encodeLines("EVAL return 2 key:1 missing") + next + inline
		for cut := range len(input) + 1 {
			data := []byte(input[:cut])
			if s.preloadScripts(c, data); string(data) != input[:cut] {
				t.Fatalf("%q has become %q", input[:cut], data)
			}
		}
	}
}
