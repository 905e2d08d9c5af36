package main

import (
	"bytes"
	"io"
	"log/slog"
	"time"

	"github.com/cellserver/cellserver/internal/sys/logqueue"
)

// flushTimeout is how long the exit waits for a reader of standard error that has stalled.
const flushTimeout = 2 * time.Second

// A stderr is standard error behind a queue, so that no reader can hold up the service.
type stderr struct {
	*logqueue.Writer
	inUse, json bool // set before the first line
}

func newStderr(out io.Writer) *stderr {
	s := new(stderr)
	s.Writer = logqueue.New(out, func(dropped int) []byte {
		var line bytes.Buffer
		s.logger(&line, slog.LevelWarn).Warn("dropped lines of the log, since its reader was too slow", "lines", dropped)
		return line.Bytes()
	})
	return s
}

func (s *stderr) logger(out io.Writer, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if s.json {
		return slog.New(slog.NewJSONHandler(out, options))
	}
	return slog.New(slog.NewTextHandler(out, options))
}
