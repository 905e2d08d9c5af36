package server

import (
	"bytes"
	"io"
	"sync"
	"testing"
)

// A testLog collects a server's standard output. Unlike t.Log, it takes lines after its test has ended.
type testLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// logOnFailure returns a writer whose text is shown only if the test fails.
func logOnFailure(t testing.TB) io.Writer {
	log := new(testLog)
	cleanUp(t, func() {
		log.mu.Lock()
		defer log.mu.Unlock()
		if t.Failed() && log.text.Len() > 0 {
			t.Logf("a server's log:\n%s", &log.text)
		}
	})
	return log
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}
