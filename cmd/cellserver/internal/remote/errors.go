package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
)

// A ReplyError is an error that a server has answered.
type ReplyError struct{ Code, Text string }

// Error returns the text.
func (e *ReplyError) Error() string { return e.Text }

// Code returns the first word of a server's error, such as NOPERM, or "" for any other error.
func Code(err error) string {
	if reply, ok := errors.AsType[*ReplyError](err); ok {
		return reply.Code
	}
	return ""
}

var deniedCommand = regexp.MustCompile(`^NOPERM .* to run the '(.*)' command`)

// explain returns an error in words for the user, without a password or control characters.
func (s *Session) explain(err error) error {
	if reply, ok := errors.AsType[*rueidis.RedisError](err); ok {
		return explainReply(reply.Error())
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("timed out after %v", s.timeout)
	case errors.Is(err, syscall.ECONNREFUSED):
		return errors.New("connection refused")
	case strings.Contains(err.Error(), "unknown message type"): // rueidis has no value for it
		return errors.New("this port does not speak Redis's protocol")
	case !s.TLS && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return errors.New("it closed the connection, as a TLS port does without rediss://, or a load balancer when no node is ready")
	}
	return errors.New(term.Safe(err.Error()))
}

func explainReply(text string) error {
	text, _, _ = strings.Cut(term.Safe(text), ", with args") // those of an unknown command may have the password
	code, _, _ := strings.Cut(text, " ")
	switch denied := deniedCommand.FindStringSubmatch(text); {
	case denied != nil:
		text = "this user lacks the permission +" + denied[1]
	case code == "NOAUTH":
		text = "it needs a password, in the URL or in REDISCLI_AUTH"
	case code == "WRONGPASS":
		text = "it refuses this user or password"
	case code == "CLUSTERDOWN":
		text += "; cellserver status says why"
	case strings.Contains(text, "SELECT is not allowed"):
		text = "a cluster has databases other than 0 only on standalone-port"
	}
	return &ReplyError{code, strings.TrimSuffix(text, ".")}
}
