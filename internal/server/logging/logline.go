package logging

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// logMarks are the characters that mark the levels in Redis's lines, logNames their names in structured ones.
const logMarks = ".-*#"

var logNames = [...]string{logDebug: "debug", logVerbose: "verbose", logNotice: "notice", logWarning: "warning"}

// logLine returns a line of the log in the format of log-format. The structured ones are log/slog's, but levels have the names that
// loglevel gives them.
func logLine(format string, isReplica bool, now time.Time, level logLevel, text string, fields ...slog.Attr) []byte {
	var line bytes.Buffer
	switch format {
	case config.LogJSON:
		writeRecord(slog.NewJSONHandler(&line, slogOptions), now, level, text, fields)
	case config.LogLogfmt:
		writeRecord(slog.NewTextHandler(&line, slogOptions), now, level, text, fields)
	default:
		role := 'M'
		if isReplica {
			role = 'S'
		}
		fmt.Fprintf(&line, "%d:%c %s %c %s\n", os.Getpid(), role, now.Format("02 Jan 2006 15:04:05.000"), logMarks[level], withFields(text, fields))
	}
	return line.Bytes()
}

func writeRecord(handler slog.Handler, now time.Time, level logLevel, text string, fields []slog.Attr) {
	record := slog.NewRecord(now, slog.Level(level), text, 0)
	record.AddAttrs(slog.Int("pid", os.Getpid()))
	record.AddAttrs(fields...)
	_ = handler.Handle(context.Background(), record) // writing to a buffer does not fail
}

// slogOptions let every level pass, since the logger has decided already, and name them.
var slogOptions = &slog.HandlerOptions{
	Level: slog.Level(logDebug),
	ReplaceAttr: func(_ []string, attribute slog.Attr) slog.Attr {
		if level, is := attribute.Value.Any().(slog.Level); is {
			return slog.String(slog.LevelKey, logNames[level])
		}
		return attribute
	},
}
