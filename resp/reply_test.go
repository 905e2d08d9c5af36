package resp

import (
	"bufio"
	"io"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

func TestReadReply(t *testing.T) {
	for wire, want := range map[string]Reply{
		"+OK\r\n":                   {Kind: StatusReply, Text: "OK"},
		"-ERR no\r\n":               {Kind: ErrorReply, Text: "ERR no"},
		":-9223372036854775808\r\n": {Kind: IntegerReply, Text: "-9223372036854775808", Int: math.MinInt64},
		"$4\r\na\r\n\x00\r\n":       {Kind: BulkReply, Text: "a\r\n\x00"},
		"$0\r\n\r\n":                {Kind: BulkReply},
		"$-1\r\n":                   {Kind: NullReply},
		"*-1\r\n":                   {Kind: NullReply},
		"*0\r\n":                    {Kind: ArrayReply},
		"*2\r\n-ERR no\r\n*0\r\n":   {Kind: ArrayReply, Elements: []Reply{{Kind: ErrorReply, Text: "ERR no"}, {Kind: ArrayReply}}},
	} {
		in := bufio.NewReader(strings.NewReader(wire + "+next\r\n"))
		got, err := ReadReply(in)
		if rest, _ := io.ReadAll(in); err != nil || !reflect.DeepEqual(got, want) || string(rest) != "+next\r\n" {
			t.Errorf("%q: got %+v and %v, and %q is left; want %+v", wire, got, err, rest, want)
		}
	}
}

func TestReadReplyOfABrokenServer(t *testing.T) {
	for wire, want := range map[string]string{
		"":                                      "EOF",
		"\n":                                    "unexpected reply",
		"HTTP/1.1 400 Bad Request\r\n":          "unexpected reply",
		":x\r\n":                                "unexpected reply",
		"%1\r\n":                                "unexpected reply",
		"$2147483648\r\n":                       "unexpected reply",
		"$2147483647\r\nshort":                  "EOF",
		"*2147483647\r\n:1\r\n":                 "EOF",
		strings.Repeat("*1\r\n", MaxReplyDepth): "EOF",
		strings.Repeat("*1\r\n", MaxReplyDepth+1): "unexpected reply",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := ReadReply(bufio.NewReader(strings.NewReader(wire)))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), want) || allocated > 100<<20 {
			t.Errorf("%.40q: got %v after allocating %d bytes, want %s", wire, err, allocated, want)
		}
	}
}

func TestLongReplyLineIsNotReadToItsEnd(t *testing.T) {
	in := strings.NewReader(strings.Repeat("+", 3*MaxReplyLineBytes))
	if _, err := ReadReply(bufio.NewReader(in)); err != errLongReplyLine || in.Len() < MaxReplyLineBytes {
		t.Errorf("got %v with %d bytes left", err, in.Len())
	}
}

func TestReplyLineAtItsBound(t *testing.T) {
	longest := strings.Repeat("x", MaxReplyLineBytes-2) + "\r\n"
	in := bufio.NewReader(strings.NewReader(longest + "+OK\r\n" + "x" + longest))
	for _, want := range []string{longest, "+OK\r\n"} {
		if line, err := ReadReplyLine(in); line != want || err != nil {
			t.Errorf("got %d bytes and %v, want %d bytes", len(line), err, len(want))
		}
	}
	if _, err := ReadReplyLine(in); err != errLongReplyLine {
		t.Errorf("past the bound: got %v", err)
	}
	if _, err := ReadReplyLine(bufio.NewReader(strings.NewReader("+O"))); err != io.EOF {
		t.Errorf("a line that is cut off: got %v", err)
	}
}
