package respclient

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

func reader(wire string) *bufio.Reader { return bufio.NewReaderSize(strings.NewReader(wire), 16) }

func TestReadAndSkip(t *testing.T) {
	const long = "a line that is longer than the buffer"
	for _, row := range []struct{ wire, shown, lines, err string }{
		{"+OK\r\n", "OK", "OK", ""},
		{"+" + long + "\r\n", long, long, ""},
		{":-1\r\n", "-1", "-1", ""},
		{"#t\r\n", "true", "t", ""},
		{"$4\r\na\r\nb\r\n", `"a\r\nb"`, "a\r\nb", ""},
		{"$0\r\n\r\n", `""`, "", ""},
		{"$-1\r\n", "nil", "", ""},
		{"*-1\r\n", "nil", "", ""},
		{"_\r\n", "nil", "", ""},
		{"*0\r\n", "[]", "", ""},
		{"*3\r\n:1\r\n$1\r\nx\r\n*1\r\n+y\r\n", `[1 "x" [y]]`, "1\nx\ny", ""},
		{">1\r\n%1\r\n+k\r\n~1\r\n,1.5\r\n", ">[{k ~[1.5]}]", "k\n1.5", ""},
		{"-LOADING wait\r\n", "-LOADING wait", "LOADING wait", "LOADING wait"},
		{"*1\r\n-ERR x\r\n", "[-ERR x]", "ERR x", "ERR x"},
	} {
		in := reader(row.wire + row.wire + "rest")
		got, err := Read(in)
		if err != nil || got.Raw != row.wire || got.String() != row.shown || got.Lines() != row.lines {
			t.Errorf("%q: got %#v, %v", row.wire, got, err)
		}
		if err := got.Err(); (err != nil) != (row.err != "") || err != nil && err.Error() != row.err {
			t.Errorf("%q: Err is %v, want %q", row.wire, err, row.err)
		}
		err = Skip(in)
		if rest, _ := io.ReadAll(in); err != nil || string(rest) != "rest" {
			t.Errorf("%q: Skip left %q, %v", row.wire, rest, err)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	for want, wires := range map[string][]string{
		"EOF":         {"", "+OK", "$5\r\nab", "*2\r\n:1\r\n"},
		"not a reply": {"\r\n", "\n", "+OK\n", "$x\r\n", "!\r\n", "?1\r\n", "*-2\r\n", "$1\r\nabc"},
	} {
		for _, wire := range wires {
			if got, err := Read(reader(wire)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v, %v, want an error with %q", wire, got, err, want)
			}
		}
	}
}

func TestAppend(t *testing.T) {
	if got := string(Append([]byte("x"), "GET", "")); got != "x*2\r\n$3\r\nGET\r\n$0\r\n\r\n" {
		t.Errorf("got %q", got)
	}
}
