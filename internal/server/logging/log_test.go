package logging

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// TestLog: lines have Redis's format, the level chooses among them, and a log that is moved away is begun anew.
func TestLog(t *testing.T) {
	t.Parallel()
	c := config.Default()
	c.Dir, c.LogFile = t.TempDir(), "cell.log"
	log, err := New(&c)
	if err != nil {
		t.Fatal(err)
	}
	log.Notice("a %d", 1)
	log.Verbose("b")
	path := filepath.Join(c.Dir, "cell.log")
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	log.level.Store(int32(logVerbose))
	log.Verbose("c")
	log.Warning("d")
	stamp := fmt.Sprintf(`%d:M \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d\.\d{3} `, os.Getpid())
	for file, want := range map[string]string{path + ".1": stamp + `\* a 1\n`, path: stamp + `- c\n` + stamp + `# d\n`} {
		content, err := os.ReadFile(file)
		if err != nil || !regexp.MustCompile("^"+want+"$").Match(content) {
			t.Errorf("%v: %q", err, content)
		}
	}
	c.LogFile = "no/such/folder/log"
	if _, err := New(&c); err == nil || !strings.HasPrefix(err.Error(), "can't open the log file: ") {
		t.Error(err)
	}
}

// TestSyslogIsDown: the server starts without the system's log, warns, and finds it when it is there.
func TestSyslogIsDown(t *testing.T) {
	t.Parallel()
	var lines []string
	down := true
	c := config.Default()
	c.LogFile = filepath.Join(t.TempDir(), "log")
	l, err := New(&c)
	if err != nil {
		t.Fatal(err)
	}
	l.openSystem = func() (systemLog, error) {
		if down {
			return nil, errors.New("it is down")
		}
		return func(_ logLevel, text string) { lines = append(lines, text) }, nil
	}
	if err := l.reachSystem(); err == nil {
		t.Error("it is up")
	}
	l.Notice("a")
	down = false
	l.Notice("b")
	down = true
	l.Notice("c")
	if !slices.Equal(lines, []string{"b", "c"}) {
		t.Errorf("%q", lines)
	}
}
