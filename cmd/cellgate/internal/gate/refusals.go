package gate

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const (
	// maxRefusalLines in a second keep a flood from filling the disk or crowding out other lines.
	maxRefusalLines = 10

	// maxDescriptorBytes of a descriptor are logged, since its values come from the client.
	maxDescriptorBytes = 300
)

// A RefusalLog logs refused requests at a bounded rate. It is safe for concurrent use.
type RefusalLog struct {
	Handler slog.Handler // its level does not apply: the log was asked for by itself
	Values  bool         // lines have the descriptor, and not only the rule

	mu       sync.Mutex
	refusals int // since the first of this second
}

// add logs the limit that has refused a request.
func (l *RefusalLog) add(r *Result) {
	if !l.admit() {
		return
	}
	i, u := r.Refusal()
	attributes := []any{"rule", "none"}
	if rule := r.Statuses[i].Rule; rule != nil {
		attributes[1] = rule.Path
	}
	if l.Values {
		attributes = append(attributes, "descriptor", descriptorText(r.Statuses[i].Entries))
	}
	reason := "over_limit"
	if u.Blocked {
		reason = "blocked"
	} else if !u.Over {
		reason = "failed_closed"
	}
	// The name of a descriptor's own limit may come from the request.
	name := u.Limit.Name[:min(len(u.Limit.Name), maxDescriptorBytes)]
	attributes = append(attributes, "reason", reason, "limit", name, "hits", u.Hits, "source", u.Source.String())
	if u.RetryAfter > 0 {
		attributes = append(attributes, "retry_after", u.RetryAfter.String())
	}
	if r.shadow {
		attributes = append(attributes, "shadow", true)
	}
	l.write("refused a request", attributes...)
}

// admit counts a refusal, and reports whether it gets a line.
func (l *RefusalLog) admit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusals++; l.refusals == 1 {
		time.AfterFunc(time.Second, l.Flush)
	}
	return l.refusals <= maxRefusalLines
}

// Flush ends the present second, and logs how many of its refusals got no line.
func (l *RefusalLog) Flush() {
	l.mu.Lock()
	dropped := l.refusals - maxRefusalLines
	l.refusals = 0
	l.mu.Unlock()
	if dropped > 0 {
		l.write("more requests were refused than are logged", "dropped", dropped)
	}
}

func (l *RefusalLog) write(message string, attributes ...any) {
	record := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	record.Add(attributes...)
	_ = l.Handler.Handle(context.Background(), record) // a log that fails has nowhere to say so
}

// descriptorText returns entries in the notation of cellgate explain.
func descriptorText(entries []rules.Entry) string {
	var text strings.Builder
	for _, e := range entries {
		for _, part := range [...]string{",", e.Key, "=", e.Value} {
			if room := 1 + maxDescriptorBytes - text.Len(); len(part) > room {
				return (text.String() + part[:room] + "...")[1:]
			}
			text.WriteString(part)
		}
	}
	return strings.TrimPrefix(text.String(), ",")
}
