package plansync

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestLongestRow(t *testing.T) {
	row := func(id string, bytes int) string {
		return id + ",pro,\"\n" + strings.Repeat("x", bytes-len("a,pro,''\n\n")) + "\"\n"
	}
	const header = "id,plan,notes\n"
	if got, err := read(header + row("a", maxRowBytes) + row("b", maxRowBytes) + "c,team,\n"); got != "a=pro b=pro c=team" || err != nil {
		t.Errorf("at the bound: got %q and %v", got, err)
	}
	const want = "a row at or after line 3 is longer than the maximum of 4 MiB"
	if _, err := read(header + row("a", 20) + row("b", maxRowBytes+1)); !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("past the bound: got %v, want %s", err, want)
	}
}

// repeating is a stream that has a text again and again. It fails after far more than any bound of a row.
type repeating struct {
	text  string
	bytes int
}

func (r *repeating) Read(p []byte) (int, error) {
	if r.bytes > 8*maxRowBytes {
		return 0, io.ErrNoProgress
	}
	for i := range p {
		p[i] = r.text[(r.bytes+i)%len(r.text)]
	}
	r.bytes += len(p)
	return len(p), nil
}

func TestFaultEndsAnEndlessFile(t *testing.T) {
	for _, c := range []struct{ start, again, want string }{
		{"id,plan\n\"a", "b,pro\n", "line 2 is longer than the maximum of 4 MiB: look for an unclosed quote"},
		{"id,plan\na\"b,pro\n", "b,pro\n", "line 2: cell 1 has a stray or unclosed quote"},
		{"id,plan,plan\n", "b,pro,pro\n", "line 1: two columns are called"},
		{"", "x", "found no header"},
		{"", "\x00", "is neither UTF-8 nor UTF-16"},
	} {
		var faults strings.Builder
		err := Sync{Errors: &faults}.Run(io.MultiReader(strings.NewReader(c.start), &repeating{text: c.again}))
		if err == nil || !strings.Contains(faults.String(), c.want) {
			t.Errorf("%q, then %q: got %v and %.200q, want %s", c.start, c.again, err, faults.String(), c.want)
		}
	}
}

func TestLargestFile(t *testing.T) {
	const file = "id,plan,notes\na,pro,ignored\nb,pro,ignored\n"
	for most, want := range map[volume]string{
		{2, 8}: "<nil>",
		{1, 8}: "line 3: the file has more than the maximum of 1 rows: split it",
		{2, 7}: "line 3: the columns in use have more than the maximum of 1 MiB: split the file",
	} {
		g := newGuard(nil)
		g.maxFile = most
		if _, err := readTable(&source{file: strings.NewReader(file)}, nil, g); fmt.Sprint(err) != want {
			t.Errorf("at most %+v: got %v, want %s", most, err, want)
		}
	}
}
