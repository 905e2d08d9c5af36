package relay

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/cellserver/cellserver/resp"
)

// repeatTimeout is enough for the round trips of a client's handshake and its first call.
const repeatTimeout = time.Second

// repeatRefusal gives the refusal, which has answered the first command, to those that follow it. Many
// clients ignore errors in their handshake, and would report only a closed connection. It reads at
// most one buffer of input, and ends with ctx, after which the refusal may no longer hold.
func repeatRefusal(ctx context.Context, conn net.Conn, cause error) {
	refused, isRefusal := errors.AsType[*refusal](cause)
	if !isRefusal || conn.SetDeadline(time.Now().Add(repeatTimeout)) != nil {
		return
	}
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	var reply resp.Writer
	reply.Error(refused.reply)
	parser, input := resp.Parser{Limits: resp.DefaultLimits()}, make([]byte, 0, bufferBytes)
	for isFirst := true; ; {
		_, n, err := parser.Next(input, nil)
		input = input[n:]
		switch {
		case err == nil && isFirst:
			isFirst = false
		case err == nil:
			_, err = conn.Write(reply.Buf)
		case err == resp.ErrIncomplete && len(input) < cap(input):
			n, err = conn.Read(input[len(input):cap(input)])
			input = input[:len(input)+n]
		}
		if err != nil {
			return
		}
	}
}
