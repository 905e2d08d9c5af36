package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/internal/respclient"
	"github.com/cellserver/cellserver/internal/testenv"
)

// conn is a connection to a server, for requests other than the load.
type conn struct{ *respclient.Conn }

func dial(ctx context.Context, port int) (*conn, error) {
	c, err := respclient.Dial(ctx, testenv.Address(port))
	if err != nil {
		return nil, err
	}
	return &conn{c}, nil
}

// do sends one command and returns the reply as replyText does.
func (c *conn) do(words ...string) (string, error) {
	text, err := replyText(c.Do(words...))
	if err != nil {
		return "", fmt.Errorf("%s: %w", words[0], err)
	}
	return text, nil
}

// replyText returns a reply's text, with the elements of an array on separate lines. An error reply
// or a null is returned as an error, so that it is never measured as if it were a decision.
func replyText(reply respclient.Reply, err error) (string, error) {
	if reply.IsNull() {
		return "", errors.New("unexpected null reply")
	}
	return reply.Lines(), cmp.Or(err, reply.Err())
}
