package replication

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/resp"
)

// A script is what a master expects, in one piece, and what it answers: pairs of both.
type script []string

// A scripted master plays a script. Each Read gets at most atOnce bytes.
type scripted struct {
	t      *testing.T
	script script
	sent   string
	atOnce int
}

func (m *scripted) Write(data []byte) (int, error) {
	switch {
	case m.sent != "":
		m.t.Errorf("%q is sent before %q was read", data, m.sent)
	case len(m.script) == 0:
		m.t.Errorf("%q is sent at the end", data)
	case m.script[0] != show(data):
		m.t.Errorf("got %q, want %q", show(data), m.script[0])
	default:
		m.sent, m.script = m.script[1], m.script[2:]
	}
	return len(data), nil
}

func (m *scripted) Read(dst []byte) (int, error) {
	if m.sent == "" {
		return 0, io.EOF
	}
	n := copy(dst[:min(len(dst), m.atOnce)], m.sent)
	m.sent = m.sent[n:]
	return n, nil
}

// everyCut runs a test with a master whose bytes arrive in pieces of different lengths.
func everyCut(t *testing.T, played script, test func(t *testing.T, l *Link)) {
	t.Helper()
	for _, atOnce := range []int{1, 2, 3, 7, 1 << 20} {
		m := &scripted{t: t, script: played, atOnce: atOnce}
		test(t, NewLink(m))
		if len(m.script) > 0 {
			t.Errorf("%q was never sent", m.script[0])
		}
	}
}

func TestIntroduce(t *testing.T) {
	const abilities, version = "REPLCONF listening-port 6380 REPLCONF capa eof capa psync2 capa reclaims", " REPLCONF version 9.2.0"
	const rest = abilities + version
	for _, c := range []struct {
		self    Introduction
		script  script
		refused int
		err     string
	}{
		{Introduction{}, script{"PING", "+PONG\r\n", rest, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{}, script{"PING", "\n\n+PONG\r\n", rest, "+OK\r\n\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{}, script{"PING", "-NOPERM this user has no permissions\r\n", rest, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{}, script{"PING", "-ERR operation not permitted\r\n", rest, "-ERR unknown command\r\n-ERR unknown command\r\n-ERR unknown command\r\n"}, 2, ""},
		{Introduction{Password: "p"}, script{"PING", "-NOAUTH Authentication required.\r\n", "AUTH p " + rest, "+OK\r\n+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{User: "u", Password: "p"}, script{"PING", "-NOAUTH Authentication required.\r\n", "AUTH u p " + rest, "-WRONGPASS invalid\r\n-NOAUTH\r\n-NOAUTH\r\n"},
			0, "the master refuses the password: WRONGPASS invalid"},
		{Introduction{}, script{"PING", "+PONG\r\n", rest, "+OK\r\n+OK\r\n-ERR Unrecognized REPLCONF option: version\r\n"}, 0, ""},
		{Introduction{Password: "p", OnlyIfAsked: true}, script{"PING", "-NOAUTH Authentication required.\r\n", "AUTH p " + rest, "+OK\r\n+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{Password: "p", OnlyIfAsked: true}, script{"PING", "+PONG\r\n", rest, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{Password: "p", OnlyIfAsked: true}, script{"PING", "-NOPERM no ping\r\n", rest, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{User: "u"}, script{"PING", "+PONG\r\n", rest, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{WantsReclaimed: true}, script{"PING", "+PONG\r\n", abilities + " capa wants-reclaimed" + version, "+OK\r\n+OK\r\n+OK\r\n"}, 0, ""},
		{Introduction{Address: "10.0.0.1"}, script{"PING", "+PONG\r\n", "REPLCONF listening-port 6380 REPLCONF ip-address 10.0.0.1 REPLCONF capa eof capa psync2 capa reclaims" + version, "+OK\r\n-ERR\r\n+OK\r\n+OK\r\n"}, 1, ""},
		{Introduction{}, script{"PING", "-LOADING Redis is loading\r\n"}, 0, `the master answers PING with "-LOADING Redis is loading"`},
		{Introduction{}, script{"PING", "-DENIED Redis is running in protected mode\r\n"}, 0, `the master answers PING with "-DENIED Redis is running in protected mode"`},
		{Introduction{}, script{"PING", "+PO"}, 0, "EOF"},
		{Introduction{}, script{"PING", "+PONG\r\n", rest, "+OK\r\n"}, 0, "EOF"},
		{Introduction{}, script{"PING", strings.Repeat("x", maxLineBytes+1)}, 0, "the master has sent a line of more than 1024 bytes"},
	} {
		everyCut(t, c.script, func(t *testing.T, l *Link) {
			c.self.Port = 6380
			refused, err := l.Introduce(c.self)
			if len(refused) != c.refused || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
				t.Errorf("%v: got %q, %v", c.script, refused, err)
			}
		})
	}
}

// TestAsk has every answer to PSYNC.
func TestAsk(t *testing.T) {
	const none, again = "PSYNC ? -1", "PSYNC " + first + " 101"
	refused := errors.New("any")
	for _, c := range []struct {
		id, reply string
		want      Answer
		err       error
	}{
		{"", "+FULLRESYNC " + second + " 7\r\n", Answer{Full: true, ID: second, Offset: 7}, nil},
		{"", "\n\n\n+FULLRESYNC " + second + " 0\r\n", Answer{Full: true, ID: second}, nil},
		{first, "+FULLRESYNC " + second + " 7\r\n", Answer{Full: true, ID: second, Offset: 7}, nil},
		{first, "+CONTINUE " + second + "\r\n", Answer{ID: second, Offset: 100}, nil},
		{first, "+CONTINUE\r\n", Answer{Offset: 100}, nil},
		{first, "-NOMASTERLINK Can't SYNC while not connected with my master\r\n", Answer{}, ErrNotNow},
		{first, "-LOADING Redis is loading the dataset in memory\r\n", Answer{}, ErrNotNow},
		{"", "+CONTINUE " + second + "\r\n", Answer{}, refused},
		{"", "+FULLRESYNC " + second + " -7\r\n", Answer{}, refused},
		{"", "+FULLRESYNC " + second[1:] + " 7\r\n", Answer{}, refused},
		{"", "+FULLRESYNC " + second + "\r\n", Answer{}, refused},
		{"", "$5\r\n", Answer{}, refused},
		{"", "", Answer{}, io.EOF},
	} {
		command := none
		if c.id != "" {
			command = again
		}
		everyCut(t, script{command, c.reply}, func(t *testing.T, l *Link) {
			got, err := l.Ask(c.id, 100, false)
			if got != c.want || (err == nil) != (c.err == nil) || c.err != refused && !errors.Is(err, c.err) {
				t.Errorf("%q: got %+v, %v", c.reply, got, err)
			}
		})
	}
	everyCut(t, script{none, "-ERR unknown command 'PSYNC'\r\n", "SYNC", "$3\r\nRDB"}, func(t *testing.T, l *Link) {
		if got, err := l.Ask("", 0, false); err != nil || got != (Answer{Full: true, Silent: true}) {
			t.Errorf("an old master: %+v, %v", got, err)
		}
		expectFile(t, l, "RDB", "")
	})
	everyCut(t, script{again + " FAILOVER", "-ERR PSYNC FAILOVER replid must match my replid.\r\n"}, func(t *testing.T, l *Link) {
		if _, err := l.Ask(first, 100, true); !errors.Is(err, ErrNotNow) {
			t.Errorf("a refused failover: %v", err)
		}
	})
}

// expectFile reads a payload, and the stream that follows.
func expectFile(t *testing.T, l *Link, file, stream string) {
	t.Helper()
	p, err := l.Payload()
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(p)
	if err != nil || string(got) != file {
		t.Errorf("the file is %q, %v, want %q", got, err, file)
	}
	words, _, _ := pump(l)
	if got := strings.Join(words, " "); got != stream {
		t.Errorf("after the file comes %q, want %q", got, stream)
	}
}

// pump reads a stream to its end. It returns the words, and the exact bytes as they would be passed on.
func pump(l *Link) (words []string, taken []byte, err error) {
	for {
		command, err := l.Next()
		if err != nil {
			return words, taken, err
		}
		if len(command) > 0 {
			for _, word := range command {
				words = append(words, string(word))
			}
			continue
		}
		taken = append(taken, l.Take()...)
		if l.Receive() != nil {
			return words, taken, nil
		}
	}
}

func TestPayload(t *testing.T) {
	mark := "abcdefghijklmnopqrstuvwxyz0123456789ABCD"
	const get = "*1\r\n$4\r\nPING\r\n"
	for _, c := range []struct{ sent, file, stream string }{
		{"$3\r\nRDB" + get, "RDB", "PING"},
		{"\n\n$3\r\nRDB" + get, "RDB", "PING"},
		{"$0\r\n" + get, "", "PING"},
		{"$EOF:" + mark + "\r\nRDB" + mark + get, "RDB", "PING"},
		{"\n$EOF:" + mark + "\r\n" + mark + get, "", "PING"},
		{"$EOF:" + mark + "\r\n" + mark[:39] + "0" + mark[:20] + mark, mark[:39] + "0" + mark[:20], ""},
		{"$EOF:" + mark + "\r\n" + strings.Repeat("r", 3*readBytes) + mark + get, strings.Repeat("r", 3*readBytes), "PING"},
	} {
		everyCut(t, script{"SYNC", c.sent}, func(t *testing.T, l *Link) {
			_ = l.send([]string{"SYNC"}) // never fails here
			expectFile(t, l, c.file, c.stream)
		})
	}
	for _, sent := range []string{"$4\r\nRDB", "$EOF:" + mark + "\r\nRDB" + mark[:39]} {
		everyCut(t, script{"SYNC", sent}, func(t *testing.T, l *Link) {
			_ = l.send([]string{"SYNC"})
			p, err := l.Payload()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(p); err != io.ErrUnexpectedEOF {
				t.Errorf("%q is a whole file: %v", sent, err)
			}
		})
	}
	for _, sent := range []string{"-ERR Unable to perform background save\r\n", "$-1\r\n", "$x\r\n", "$EOF:short\r\n", "+OK\r\n"} {
		everyCut(t, script{"SYNC", sent}, func(t *testing.T, l *Link) {
			_ = l.send([]string{"SYNC"})
			if _, err := l.Payload(); err == nil {
				t.Errorf("%q begins a file", sent)
			}
		})
	}
}

// TestIncoming: what is passed on, and counted, at each byte of a stream.
func TestIncoming(t *testing.T) {
	stream := string(resp.AppendCommand(nil, []string{"SELECT", "0"})) + "\n" +
		string(resp.AppendCommand(nil, []string{"DEL", "a"})) +
		string(resp.AppendCommand(nil, []string{"multi"})) +
		string(resp.AppendCommand(nil, []string{"SET", "k", "v"})) +
		string(resp.AppendCommand(nil, []string{"EXEC"})) + "\r\n"
	ends := []int{0}
	for _, end := range []string{"SELECT\r\n$1\r\n0\r\n", "\r\n\n", "DEL\r\n$1\r\na\r\n", "EXEC\r\n", "EXEC\r\n\r", "EXEC\r\n\r\n"} {
		ends = append(ends, strings.Index(stream, end)+len(end))
	}
	for cut := range len(stream) + 1 {
		l := NewLink(struct {
			io.Reader
			io.Writer
		}{strings.NewReader(stream[:cut]), io.Discard})
		_, taken, err := pump(l)
		whole := 0
		for _, end := range ends {
			if end <= cut {
				whole = end
			}
		}
		if err != nil || string(taken) != stream[:whole] {
			t.Errorf("of %d bytes %d are passed on, %v, want %d", cut, len(taken), err, whole)
		}
	}
	l := NewLink(struct {
		io.Reader
		io.Writer
	}{strings.NewReader("\r\nSET k 'v'\r\n"), io.Discard})
	if _, _, err := pump(l); err == nil {
		t.Error("a line is a command of a stream")
	}
}

// FuzzIncoming: however a stream is cut, the same commands come out of it, and a replica that goes on after the bytes that were passed
// on gets the rest of them.
func FuzzIncoming(f *testing.F) {
	f.Add([]byte("*1\r\n$4\r\nPING\r\n\n*1\r\n$5\r\nMULTI\r\n*1\r\n$4\r\nEXEC\r\n"), uint8(1))
	f.Add([]byte("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*1\r\n$4\r\nPI"), uint8(5))
	f.Add([]byte("*1\r\n$5\r\nmulti\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10\r\n0123456789\r\n"), uint8(3))
	f.Fuzz(func(t *testing.T, stream []byte, atOnce uint8) {
		if bytes.Contains(stream, []byte("*0")) || bytes.Contains(stream, []byte("*-")) {
			t.Skip("no master sends empty commands, and a line after one passes for a command")
		}
		read := func(stream []byte, atOnce int) (words string, taken []byte, err error) {
			list, taken, err := pump(NewLink(&scripted{t: t, sent: string(stream), atOnce: atOnce}))
			return fmt.Sprintf("%q", list), taken, err
		}
		want, _, wantErr := read(stream, len(stream)+1)
		got, taken, err := read(stream, int(atOnce)+1)
		if got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("whole: %s, %v\nin pieces: %s, %v", want, wantErr, got, err)
		}
		if err != nil {
			return
		}
		if !bytes.HasPrefix(stream, taken) {
			t.Fatalf("%q is passed on as %q", stream, taken)
		}
		before, _, _ := read(taken, 1)
		after, _, _ := read(stream[len(taken):], 1)
		if got := strings.Replace(before+after, "][", " ", 1); strings.Trim(got, "[ ]") != strings.Trim(want, "[]") {
			t.Errorf("%s\nis cut into %s\nand %s", want, before, after)
		}
	})
}
