package harness

import (
	"bufio"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A Reply is a parsed RESP value.
type Reply = respclient.Reply

// Encode returns a command as RESP.
var Encode = respclient.Encode

// ReadReply reads one reply and returns it as Reply.String does.
func ReadReply(in *bufio.Reader) (string, error) {
	reply, err := respclient.Read(in)
	return reply.String(), err
}

// MapsIn returns the list of maps in a field of a RESP3 reply.
func MapsIn(m map[any]any, field string) (list []map[any]any) {
	for _, each := range m[field].([]any) {
		list = append(list, each.(map[any]any))
	}
	return list
}
