//go:build unix

package watch

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write makes a file with the same modification time as every other, as some image builders do.
func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
	must(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
}

// fileFor returns a rule file whose domain and only key are name.
func fileFor(name string) string {
	return fmt.Sprintf("domain: %s\ndescriptors: [{key: %[1]s, rate_limit: {unit: hour, requests_per_unit: 1}}]\n", name)
}

// link makes or replaces a symbolic link in one step.
func link(t *testing.T, path, target string) {
	t.Helper()
	must(t, os.Symlink(target, path+"_tmp"))
	must(t, os.Rename(path+"_tmp", path))
}

// describe returns the domains of files in their order, or the error.
func describe(files []*rules.File, err error) string {
	if err != nil {
		return fmt.Sprintf("%d files; %v", len(files), err)
	}
	var domains []string
	for _, file := range files {
		set, err := rules.Compile([]*rules.File{file}, false)
		if err != nil {
			return err.Error()
		}
		domains = append(domains, set.Domains()...)
	}
	return strings.Join(domains, " ")
}

func wantRead(t *testing.T, want string, ignoreDotFiles bool, paths ...string) {
	t.Helper()
	if got := describe(Read(paths, ignoreDotFiles)); got != want {
		t.Errorf("%v: got %q, want %q", paths, got, want)
	}
}

func TestReadDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, domain := range map[string]string{
		"d/b.yaml": "b", "d/a": "a", "d/c/deep/x.txt": "c", "d/.dot": "dot", "d/.git/x": "git", "e/x": "e", "outside": "outside",
	} {
		write(t, path, fileFor(domain))
	}
	must(t, os.Mkdir("empty", 0o700))
	must(t, syscall.Mkfifo("d/pipe", 0o600))
	link(t, "d/again", "a")
	link(t, "d/c/loop", "..")
	link(t, "d/up", "..")
	link(t, "d/z", "../e")
	link(t, "e/back", "../d")

	wantRead(t, "a b c e", true, "d")
	wantRead(t, "dot git a b c e", false, "d")
	wantRead(t, "b dot a c e", true, "d/b.yaml", "d/.dot", "d", "./d/")
	wantRead(t, "", true, "empty")
}

func TestReadReportsEveryFault(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "d/good", fileFor("good"))
	write(t, "d/bad", "domain: a\nnonsense: 1\n")
	write(t, "d/huge", "")
	must(t, os.Truncate("d/huge", 1<<36))
	link(t, "d/dangling", "nowhere")
	link(t, "d/self", "self")
	got := describe(Read([]string{"d", "missing"}, true))
	for _, want := range []string{
		"0 files; d/bad:2: ", "\nd/dangling: no such file", "\nd/huge: the file is larger", "\nd/self: ", "\nmissing: no such file",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestPipeIsReadOnce(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	go os.WriteFile(pipe, []byte(fileFor("piped")), 0)
	w := New([]string{pipe}, true)
	for range 2 {
		if got := describe(w.Read()); got != "piped" {
			t.Errorf("got %q", got)
		}
	}
}

func TestReadConfigMap(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "v/..1/a", fileFor("a1"))
	write(t, "v/..1/sub/b", fileFor("b1"))
	write(t, "v/mounted/m", fileFor("m"))
	link(t, "v/..data", "..1")
	link(t, "v/a", "..data/a")
	link(t, "v/sub", "..data/sub")
	write(t, "v/..2/a", fileFor("a2"))
	write(t, "v/..2/c", fileFor("c2"))
	for _, ignoreDotFiles := range []bool{false, true} {
		link(t, "v/..data", "..1")
		wantRead(t, "a1 b1 m", ignoreDotFiles, "v")
		wantRead(t, "a1 b1", ignoreDotFiles, "v/a", "v/sub")

		// The kubelet has yet to add the link c and to remove the link sub.
		link(t, "v/..data", "..2")
		wantRead(t, "a2 c2 m", ignoreDotFiles, "v")
	}

	write(t, "v/..2/c", "nonsense: 1")
	if got := describe(Read([]string{"v"}, true)); !strings.Contains(got, " v/c:1: ") {
		t.Errorf("want the name that the user knows, got %q", got)
	}
}

func TestReadNeverMixesGenerations(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a1", "b1", "a2", "b2"} {
		write(t, "v/.."+name[1:]+"/"+name[:1], fileFor(name))
	}
	link(t, "v/..data", "..1")
	link(t, "v/a", "..data/a")
	link(t, "v/b", "..data/b")
	w := New([]string{"v/a", "v/b"}, true)
	before := w.scan()
	link(t, "v/..data", "..2")
	if _, ok := w.read(listing{before[0], w.scan()[1]}); ok {
		t.Error("a scan that the swap interrupted was accepted")
	}
	must(t, os.RemoveAll("v/..1"))
	if _, ok := w.read(before); ok {
		t.Error("a read of a generation that has gone was accepted")
	}
}
