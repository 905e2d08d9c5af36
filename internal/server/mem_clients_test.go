package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/process"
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

// TestClientsGetWhatKeptKeysLeave: their bounds shrink to half as kept keys fill the server, unless something else was configured.
func TestClientsGetWhatKeptKeysLeave(t *testing.T) {
	parallel(t)
	const mib = 1 << 20
	for _, row := range []struct {
		policy, clients     string
		free, limit, unsent int64
	}{
		{config.VolatileShort, "0", 30 * mib, 16 * mib, 8 * mib},
		{config.VolatileShort, "0", 12 * mib, 12 * mib, 6 * mib},
		{config.VolatileShort, "0", 1 * mib, 8 * mib, 4 * mib},
		{config.VolatileShort, "20mb", 1 * mib, 20 * mib, 8 * mib},
		{"volatile-ttl", "0", 1 * mib, 16 * mib, 8 * mib},
	} {
		s := newServer(t, nil)
		bounds := process.BoundsWithin(64 * mib)
		bounds.Limit = s.bounds.Load().Limit // or the server would take that for a change
		s.bounds.Store(&bounds)
		serveLoaded(t, s)
		c := dial(t, s)
		leaveRoom(t, s, c)
		c.expect(fmt.Sprintf("CONFIG SET maxmemory-policy %s maxmemory-clients %s maxmemory %d", row.policy, row.clients, s.maxmemory.KeptBytes()+row.free), "OK")
		isNear := func(got, want int64) bool { return max(got-want, want-got) < mib/8 }
		if limit, unsent := s.clientsLimit(), s.unsentLimit(); !isNear(limit, row.limit) || !isNear(unsent, row.unsent) {
			t.Errorf("%+v: clients may take %d bytes, and leave %d unread", row, limit, unsent)
		}
	}
}
