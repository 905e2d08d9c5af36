package acl

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

func TestLargestFile(t *testing.T) {
	path, s := filepath.Join(t.TempDir(), "users.acl"), newStore()
	comment := func(bytes int) string { return "#" + strings.Repeat(" ", bytes-2) + "\n" }
	const alice = "user alice on\n"
	largest := alice + comment(1<<20-len(alice)) + strings.Repeat(comment(1<<20), MaxFileBytes>>20-1)
	for _, c := range []struct{ content, want string }{
		{largest, "<nil>"},
		{largest + "\n", "users.acl': Larger than the maximum of 16 MiB"},
		{alice + comment(textfile.MaxLineBytes+1), "<nil>"},
		{alice + comment(textfile.MaxLineBytes+2), "line 2: the line is longer than the maximum of 1 MiB"},
	} {
		write(t, path, c.content)
		if _, err := s.Load(path); !strings.Contains(fmt.Sprint(err), c.want) || s.User("alice") == nil {
			t.Errorf("%d bytes: got %v and the users %q, want %s and alice", len(c.content), err, s.Names(), c.want)
		}
	}

	// With the default user and alice's other rules, the largest file would grow.
	for content, want := range map[string]string{largest: "would be larger than the maximum of 16 MiB", largest + "\n": "maximum of 16 MiB"} {
		write(t, path, content)
		err := s.Save(path)
		if now, _ := os.ReadFile(path); !strings.Contains(fmt.Sprint(err), want) || string(now) != content {
			t.Errorf("saving over %d bytes: got %v and %d bytes, want %s", len(content), err, len(now), want)
		}
	}
}

func TestSaveWritesNoLineThatLoadRefuses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	room := textfile.MaxLineBytes - len("user a off ~ resetchannels -@all")
	for bytes, want := range map[int]string{room: "<nil>", room + 1: "user a: the line is longer than the maximum of 1 MiB"} {
		s := newStore()
		if err := s.SetUser("a", []string{"~" + strings.Repeat("k", bytes)}); err != nil {
			t.Fatal(err)
		}
		write(t, path, "")
		if err := s.Save(path); fmt.Sprint(err) != want {
			t.Errorf("a pattern of %d bytes: got %v, want %s", bytes, err, want)
		}
		if _, err := s.Load(path); err != nil {
			t.Errorf("a pattern of %d bytes: %v", bytes, err)
		}
	}
}

func TestErrorOfAWrongFileIsShort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	for _, content := range []string{strings.Repeat("x\n", 10_000), "user a" + strings.Repeat(" +x", 10_000) + "\nuser b\n"} {
		write(t, path, content)
		_, err := newStore().Load(path)
		if text := fmt.Sprint(err); len(text) > 2*maxFaultBytes || !strings.Contains(text, "was not checked from line") {
			t.Errorf("%.10q: the error has %d bytes, and begins with %.100q", content, len(text), text)
		}
	}
}

func TestRepeatedRulesCountOnce(t *testing.T) {
	const rules = "on >x >y >x >y <y %R~a ~b %W~a &c &d &c +select|x +select|X (%W~e %R~e)"
	want := "user a on #" + hashOfX + " ~a ~b resetchannels &c &d -@all +select|x (~e resetchannels -@all)"
	path, set, loaded := filepath.Join(t.TempDir(), "users.acl"), newStore(), newStore()
	write(t, path, "user a "+rules)
	if _, err := loaded.Load(path); err != nil || loaded.List()[0] != want {
		t.Errorf("from a file: got %v and %s, want %s", err, loaded.List()[0], want)
	}
	if err := set.SetUser("a", strings.Fields(rules)); err != nil || set.List()[0] != want {
		t.Errorf("from SetUser: got %v and %s, want %s", err, set.List()[0], want)
	}
}
