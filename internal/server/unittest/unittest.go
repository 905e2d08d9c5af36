package unittest

import (
	"bufio"
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/resp"
)

// Config returns the defaults with lines of redis.conf applied, and a temporary folder as dir.
func Config(t testing.TB, lines ...string) *config.Config {
	t.Helper()
	c := config.Default()
	c.Dir = t.TempDir()
	if err := c.Load([]string{"-"}, strings.NewReader(strings.Join(lines, "\n")+"\n")); err != nil {
		t.Fatal(err)
	}
	return &c
}

// Log returns a logger, and a function that returns all that it has written.
func Log(t testing.TB) (log *logging.Logger, logged func() string) {
	t.Helper()
	c := Config(t, "logfile log")
	log, err := logging.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return log, func() string {
		t.Helper()
		text, err := os.ReadFile(c.Path(c.LogFile))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
}

// Clock returns a clock that runs with the machine's. NotBefore moves it ahead.
func Clock() *clock.Clock {
	c := new(clock.Clock)
	c.Start(0)
	return c
}

// Words splits a command at its spaces.
func Words(line string) [][]byte { return bytes.Fields([]byte(line)) }

// Reply returns the one reply that write writes in RESP2, as respclient.Reply.String shows it.
func Reply(t testing.TB, write func(w *resp.Writer)) string {
	t.Helper()
	w := resp.Writer{Version: 2}
	write(&w)
	in := bufio.NewReader(bytes.NewReader(w.Buf))
	reply, err := respclient.Read(in)
	if _, end := in.ReadByte(); err != nil || end == nil {
		t.Fatalf("not one reply: %q", w.Buf)
	}
	return reply.String()
}
