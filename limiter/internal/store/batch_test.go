package store

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/redis/rueidis"
)

// TestBatchLeavesSentCommandsAlone: rueidis reports a failed read while its writer may still be going
// through the commands, so nothing may change them afterwards.
func TestBatchLeavesSentCommandsAlone(t *testing.T) {
	conn := new(recordingConn)
	var b batch
	keys := []string{"first", "second"}
	for _, key := range keys {
		b.calls = append(b.calls, new(Client).NewCall("GET", key))
		b.send(conn, new(socketSet))
		b.finish()
	}
	for i, key := range keys {
		if kept := conn.pipelines[i][0]; kept.IsEmpty() {
			t.Errorf("GET %s was cleared after it was sent", key)
		} else if got := strings.Join(kept.Commands(), " "); got != "GET "+key {
			t.Errorf("GET %s became %s after it was sent", key, got)
		}
	}
}

// A recordingConn fails every pipeline, and keeps the slices that it was given.
type recordingConn struct {
	rueidis.Client
	pipelines [][]rueidis.Completed
}

func (c *recordingConn) B() rueidis.Builder { return rueidis.Builder{} }

func (c *recordingConn) DoMulti(_ context.Context, commands ...rueidis.Completed) (results []rueidis.RedisResult) {
	c.pipelines = append(c.pipelines, commands)
	for range commands {
		results = append(results, rueidis.NewErrorResult(io.EOF))
	}
	return results
}
