package server

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const errClientName = "ERR Client names cannot contain spaces, newlines or special characters."

func clientID(_ *loop, c *conn, _ [][]byte, w *resp.Writer) { w.Int(c.id) }

func clientSetName(_ *loop, c *conn, args [][]byte, w *resp.Writer) {
	if !argv.IsPlain(args[2]) {
		w.Error(errClientName)
		return
	}
	c.setText(&c.name, string(args[2]))
	w.OK()
}

func clientGetName(_ *loop, c *conn, _ [][]byte, w *resp.Writer) {
	if c.name == "" {
		w.Null()
		return
	}
	w.BulkString(c.name)
}

func clientSetInfo(_ *loop, c *conn, args [][]byte, w *resp.Writer) {
	var field *string
	switch {
	case argv.Is(args[2], "LIB-NAME"):
		field = &c.libName
	case argv.Is(args[2], "LIB-VER"):
		field = &c.libVer
	default:
		w.Error("ERR Unrecognized option '" + argv.Printed(args[2]) + "'")
		return
	}
	if !argv.IsPlain(args[3]) {
		w.Error("ERR " + strings.ToLower(string(args[2])) + " cannot contain spaces, newlines or special characters.")
		return
	}
	c.setText(field, string(args[3]))
	w.OK()
}

func clientNoEvict(_ *loop, c *conn, args [][]byte, w *resp.Writer) {
	setFlag(&c.noEvict, args[2], w)
	c.spareSocket()
}

func clientNoTouch(_ *loop, c *conn, args [][]byte, w *resp.Writer) { setFlag(&c.noTouch, args[2], w) }

func setFlag(flag *bool, word []byte, w *resp.Writer) {
	on, ok := argv.ParseOnOff(word)
	if !ok {
		w.Error(argv.ErrSyntax.Error())
		return
	}
	*flag = on
	w.OK()
}

func clientReply(_ *loop, c *conn, args [][]byte, w *resp.Writer) {
	switch {
	case argv.Is(args[2], "ON"):
		c.reply = replyOn
		w.OK()
	case argv.Is(args[2], "OFF"):
		c.reply = replyOff
	case argv.Is(args[2], "SKIP"):
		if c.reply != replyOff {
			c.reply = replySkipNext
		}
	default:
		w.Error(argv.ErrSyntax.Error())
	}
}

func clientInfo(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	w.Verbatim("txt", c.line(l.now)+"\n")
}

// clientList answers CLIENT LIST [TYPE type | ID id...].
func clientList(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	wanted := func(*conn) bool { return true }
	switch options := args[2:]; {
	case len(options) == 0:
	case len(options) == 2 && argv.Is(options[0], "TYPE"):
		class, ok := parseClass(options[1])
		if !ok {
			w.Error("ERR Unknown client type '" + argv.Printed(options[1]) + "'")
			return
		}
		wanted = func(c *conn) bool { return c.class() == class }
	case len(options) > 1 && argv.Is(options[0], "ID"):
		ids := make(map[int64]bool)
		for _, word := range options[1:] {
			id, ok := resp.ParseRedisInt(word)
			if !ok {
				w.Error("ERR Invalid client ID")
				return
			}
			ids[id] = true
		}
		wanted = func(c *conn) bool { return ids[c.id] }
	default:
		w.Error(argv.ErrSyntax.Error())
		return
	}
	l.inSteps(args, w, &clientListing{wanted: wanted, lines: gathering{pool: &l.outputs}})
}

// clientListing is CLIENT LIST. Each connection is listed as it is when a step reaches it.
type clientListing struct {
	wanted func(*conn) bool
	ids    []int64 // of the connections still to list
	begun  bool
	lines  gathering
}

func (t *clientListing) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	if !t.begun {
		t.begun, t.ids = true, l.server.clientIDs.sorted()
	}
	for next := true; next; next = len(t.ids) > 0 && l.server.clock.Uptime() < until {
		some := t.ids[:min(len(t.ids), pieceLength/2)]
		t.ids = t.ids[len(some):]
		l.exclusively(l.server.shards.All(), func() {
			for _, id := range some {
				if c := l.server.client(id); c != nil && t.wanted(c) {
					t.lines.text(c.line(l.now))
					t.lines.text("\n")
				}
			}
		})
	}
	return len(t.ids) == 0
}

func (t *clientListing) reply(w *resp.Writer) {
	w.VerbatimHead("txt", t.lines.bytes)
	t.lines.text("\r\n")
}

func (t *clientListing) gathered() *gathering { return &t.lines }

// client returns the connection with an ID, or nil if it is gone. The caller holds all shards.
func (s *Server) client(id int64) *conn {
	for _, l := range s.loops {
		if c := l.conns[id]; c != nil && c.life < killed {
			return c
		}
	}
	return nil
}
