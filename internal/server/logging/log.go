package logging

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/logqueue"
)

// A logLevel is the importance of a log line. loglevel names the lowest level that is written.
type logLevel int32

const (
	logDebug logLevel = iota
	logVerbose
	logNotice
	logWarning
	logNothing // no line has it
)

var logLevels = map[string]logLevel{"debug": logDebug, "verbose": logVerbose, "notice": logNotice, "warning": logWarning, "nothing": logNothing}

// A Logger writes lines, by default in Redis's format, which log collectors know:
//
//	4711:M 30 Nov 2026 08:47:53.984 * what happened
//
// The file is opened anew for every line, as in Redis, so that log rotation need not notify the server.
type Logger struct {
	level atomic.Int32
	path  string      // empty: standard output
	form  string      // log-format
	slave atomic.Bool // the server follows a master: Redis's lines say so

	mu         sync.Mutex
	openSystem func() (systemLog, error) // nil: syslog is not enabled
	system     systemLog                 // nil: it is not open
	queue      *logqueue.Writer
	timeout    time.Duration // for which a line waits until it is written
	stalled    bool          // the disk or the reader of standard output has not caught up

	noWaitUntil atomic.Int64 // Unix ns before which no line waits, since a Bulk keeps the output busy
	bulkSystem  systemLog    // a second connection, so that a Bulk does not need mu

	bulkMu    sync.Mutex // never held while waiting for an output
	bulkLines int        // expected, and not in the queue yet
	bulkEnded bool       // by EndBulks
}

// A systemLog writes a line to the system's log.
type systemLog func(level logLevel, text string)

// New returns a logger, or an error if the log can't be written.
func New(c *config.Config) (*Logger, error) { return NewWithStdout(c, os.Stdout) }

// NewWithStdout is New with another writer in place of standard output.
func NewWithStdout(c *config.Config, out io.Writer) (*Logger, error) {
	l := &Logger{path: c.Path(c.LogFile), form: c.LogFormat, timeout: stdoutTimeout}
	if l.path != "" {
		out, l.timeout = logFile(l.path), fileTimeout
	}
	l.queue = logqueue.New(out, func(dropped int) []byte {
		text := fmt.Sprintf("Dropped %d lines of the log, since its reader was too slow", dropped)
		return logLine(l.form, l.slave.Load(), time.Now(), logWarning, text)
	})
	l.SetLevel(c.LogLevel)
	if l.path != "" {
		file, err := logFile(l.path).open()
		if err != nil {
			return nil, fmt.Errorf("can't open the log file: %w", err)
		}
		file.Close()
	}
	if c.SyslogEnabled {
		l.openSystem = func() (systemLog, error) { return openSyslog(c.SyslogFacility, c.SyslogIdent) }
		if err := l.reachSystem(); err != nil {
			l.Warning("can't reach syslog: %v; each line tries again", err)
		}
	}
	return l, nil
}

// SetLevel sets the lowest level that is written, by its name in loglevel.
func (l *Logger) SetLevel(name string) { l.level.Store(int32(logLevels[name])) }

// SetReplica sets the role that lines in Redis's format show.
func (l *Logger) SetReplica(isReplica bool) { l.slave.Store(isReplica) }

// reachSystem opens the system's log, if it is enabled and not open yet: it may have been down at the start.
func (l *Logger) reachSystem() (err error) {
	if l.openSystem != nil && l.system == nil {
		l.system, err = l.openSystem()
	}
	return err
}

// A logFile is the path of a file that is opened for each write.
type logFile string

// fileMode is for a new log, which names callers. The group may read it, so that a log shipper can.
// A file that exists keeps its mode.
const fileMode = 0o640

func (f logFile) open() (*os.File, error) {
	return os.OpenFile(string(f), os.O_WRONLY|os.O_CREATE|os.O_APPEND, fileMode)
}

func (f logFile) Write(line []byte) (int, error) {
	file, err := f.open()
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Write(line)
}

// Debug writes a line of level debug.
func (l *Logger) Debug(format string, args ...any) { l.write(logDebug, format, args) }

// Verbose writes a line of level verbose.
func (l *Logger) Verbose(format string, args ...any) { l.write(logVerbose, format, args) }

// Notice writes a line of level notice.
func (l *Logger) Notice(format string, args ...any) { l.write(logNotice, format, args) }

// Warning writes a line of level warning.
func (l *Logger) Warning(format string, args ...any) { l.write(logWarning, format, args) }

// write writes a line, if its level is enabled. A log that can't be written stops nothing else.
func (l *Logger) write(level logLevel, format string, args []any) {
	if int32(level) < l.level.Load() {
		return
	}
	text := fmt.Sprintf(format, args...)
	line := logLine(l.form, l.slave.Load(), time.Now(), level, text)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reachSystem() == nil && l.system != nil {
		l.system(level, text)
	}
	l.writeLine(line)
}

// How long a line waits for the reader of standard output, and for the disk.
const (
	stdoutTimeout = 100 * time.Millisecond
	fileTimeout   = 500 * time.Millisecond
)

// writeLine waits until the line is written, so that an exit or a crash does not lose it. Once the
// output has stalled, no line waits until it has caught up.
func (l *Logger) writeLine(line []byte) {
	l.stalled = l.stalled && !l.queue.Idle()
	_, _ = l.queue.Write(line)
	if time.Now().UnixNano() < l.noWaitUntil.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.timeout)
	defer cancel()
	l.stalled = l.stalled || !l.queue.Flush(ctx)
}

// finishTimeout is how long the end of a server waits for the last lines.
const finishTimeout = time.Second

// Finish waits for the last lines. If some are never written, the log or else standard error says how many.
func (l *Logger) Finish() { l.queue.Finish(time.After, finishTimeout, os.Stderr, "cellserver") }
