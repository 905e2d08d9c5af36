package remote

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
)

// ReportOptions are those of a command that reads through a Session, and prints a report.
var ReportOptions = slices.Concat(Options, []cli.Option{
	{Name: "timeout", Value: "TIME", Help: "wait this long for each answer (default 3s)"},
	cli.JSON,
})

// A Session has a connection to each node that it has talked to. It is safe for concurrent use.
type Session struct {
	Server  // must not change after the first command
	timeout time.Duration

	mu      sync.Mutex
	clients map[string]func() (rueidis.Client, error)
}

// NewSession returns a session by a call's ReportOptions. It does not connect yet.
func NewSession(call *cli.Call) (*Session, error) {
	server, err := Of(call)
	if err != nil {
		return nil, err
	}
	timeout, err := time.ParseDuration(call.Value("timeout", "3s"))
	if err != nil || timeout <= 0 {
		return nil, errors.New("--timeout takes a time with its unit, such as 500ms or 10s")
	}
	return newSession(server, timeout), nil
}

func newSession(server Server, timeout time.Duration) *Session {
	return &Session{Server: server, timeout: timeout, clients: map[string]func() (rueidis.Client, error){}}
}

// Close closes the connections. No command may be running.
func (s *Session) Close() {
	for _, connect := range s.clients {
		if client, err := connect(); err == nil {
			client.Close()
		}
	}
}

// client remembers a failure too, so that a node that hangs costs one timeout.
func (s *Session) client(address string) (rueidis.Client, error) {
	s.mu.Lock()
	connect := s.clients[address]
	if connect == nil {
		connect = sync.OnceValues(func() (rueidis.Client, error) { return s.OpenNode(address, s.TLSConfig, s.timeout) })
		s.clients[address] = connect
	}
	s.mu.Unlock()
	return connect()
}

// Do sends a command to one node. The reply consists of nil, int64, string, []any and map[string]any.
// An error is in words for the user.
func (s *Session) Do(address string, words ...string) (any, error) {
	client, err := s.client(address)
	if err != nil {
		return nil, s.explain(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	reply, err := client.Do(ctx, client.B().Arbitrary(words[0]).Args(words[1:]...).Build()).ToAny()
	if err != nil && !rueidis.IsRedisNil(err) {
		return nil, s.explain(err)
	}
	return reply, nil
}

// maxRedirections allows for a slot that moves during a failover.
const maxRedirections = 5

// DoAtOwner is Do for a command on a key, which follows a cluster's redirections. It also returns the
// address of the last node that it asked.
func (s *Session) DoAtOwner(address string, words ...string) (reply any, owner string, err error) {
	for range maxRedirections {
		reply, err = s.Do(address, words...)
		code := Code(err)
		if code != "MOVED" && code != "ASK" {
			break
		}
		fields := strings.Fields(err.Error())
		address = announced(fields[len(fields)-1], "", address)
		if code == "ASK" {
			if _, err := s.Do(address, "ASKING"); err != nil {
				return nil, address, err
			}
		}
	}
	return reply, address, err
}

// Each calls read for all items at once, and returns the results in their order.
func Each[T, R any](items []T, read func(T) R) []R {
	results := make([]R, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { results[i] = read(item) })
	}
	all.Wait()
	return results
}
