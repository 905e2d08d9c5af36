package logging

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/sys/logqueue"
)

func TestBulkNeitherDelaysNorDisplacesOtherLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		l := &Logger{queue: logqueue.New(writer, func(int) []byte { return nil }), timeout: stdoutTimeout}
		const lines = 3 * logqueue.MaxBytes / 1000
		go func() {
			bulk := l.NewBulk()
			for range lines {
				bulk.Write(Record{Message: strings.Repeat("x", 1000)})
			}
			bulk.Close()
			writer.Close()
		}()
		time.Sleep(time.Hour)
		began := time.Now()
		l.Warning("important")
		if time.Since(began) > 0 {
			t.Error("the warning has waited")
		}
		all, _ := io.ReadAll(reader)
		if at, got := strings.Index(string(all), "important"), strings.Count(string(all), "\n"); at < 0 || at > 2*bulkBytes || got != lines+1 {
			t.Errorf("%d lines, with the warning at %d", got, at)
		}
	})
}
