package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// memoryKinds are the ways in which a client can have the server keep a megabyte for it. Each returns when the server does.
var memoryKinds = map[string]func(c *client){
	"an argument that is not whole": func(c *client) {
		c.send("*2\r\n$4\r\nECHO\r\n$2000000\r\n" + strings.Repeat("x", 1_100_000))
	},
	"a transaction": func(c *client) {
		c.run("MULTI")
		for range 12 {
			c.do("ECHO", strings.Repeat("x", 100_000))
		}
	},
	"watched keys": func(c *client) {
		c.do(append([]string{"WATCH"}, numbered(6000)...)...)
	},
	"subscriptions": func(c *client) {
		c.send(encode(append([]string{"SUBSCRIBE"}, numbered(4000)...)...))
		for range 4000 {
			c.reply()
		}
	},
	"a name": func(c *client) { c.do("CLIENT", "SETNAME", strings.Repeat("x", 1_100_000)) },
}

func numbered(n int) (words []string) {
	for i := range n {
		words = append(words, fmt.Sprint("word", i))
	}
	return words
}

var megabytes = regexp.MustCompile(`mem_clients_normal:\d{7}\D`)

// TestClientMemory: whatever a client has the server keep is counted as its memory, and no more once the client is gone.
func TestClientMemory(t *testing.T) {
	parallel(t)
	for kind, keep := range memoryKinds {
		t.Run(kind, func(t *testing.T) {
			everySetting(t, func(t *testing.T, configure func(*Config)) {
				s := startServer(t, configure)
				other := dial(t, s)
				other.run("INFO") // a transport may keep a buffer for its longest reply
				other.run("PING")
				before := s.clientMemory()
				c := dial(t, s)
				keep(c)
				eventually(t, "a megabyte is counted", func() bool { return s.clientMemory()-before > 1<<20 })
				if memory := s.clientMemory() - before; memory > 4<<20 {
					t.Errorf("%d bytes are counted", memory)
				}
				eventually(t, "INFO tells of it", func() bool { return megabytes.MatchString(other.run("INFO memory")) })
				c.Close()
				eventually(t, "nothing is left", func() bool { return s.clientMemory() == before })
			})
		})
	}
}
