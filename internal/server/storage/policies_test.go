package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func storedForm(t *testing.T, line string) string {
	set, err := policy.Parse("test", line)
	if err != nil {
		t.Fatal(err)
	}
	return set.Stored()
}

// keptLine returns the line of the policies that a start would find, or "".
func keptLine(disk vfs.FS, c *config.Config) (string, error) {
	set, err := ReadKeptPolicies(disk, c)
	if set == nil {
		return "", err
	}
	return set.Lines[0], err
}

func (f *fixture) keep(line string) bool {
	return f.KeepPolicies("/etc/policies.conf", storedForm(f.t, line))
}

func (f *fixture) wantKept(when, want string) {
	f.t.Helper()
	if got, err := keptLine(f.disk, f.Config()); got != want || err != nil {
		f.t.Errorf("%s, a start finds %q and the error %v, want %q", when, got, err, want)
	}
}

func newKeepingFixture(t *testing.T) *fixture {
	return newFixture(t, vfstest.NewDisk(1), "save 60 1", "policy-file /etc/policies.conf")
}

func TestKeptPoliciesSurviveAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newKeepingFixture(t)
		for _, line := range []string{"a l 1/1s", "a l 2/1s"} {
			f.keep(line)
			f.disk.Crash()
			f.wantKept("after a power cut", line)
		}
	})
}

func TestKeepingPoliciesIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newKeepingFixture(t)
		f.keep("a l 1/1s")
		f.disk.FailWith(func(vfstest.Operation) error { return errDisk })
		if !f.keep("a l 1/1s") {
			t.Error("policies that have not changed are written again")
		}
		for range 2 {
			if f.keep("a l 2/1s") || f.PoliciesError() == nil {
				t.Error("a write that fails is not reported")
			}
		}
		f.disk.FailWith(nil)
		f.wantKept("after a write has failed", "a l 1/1s")
		if !f.keep("a l 2/1s") || f.PoliciesError() != nil {
			t.Errorf("the next try fails with %v", f.PoliciesError())
		}
		f.wantKept("after the next try", "a l 2/1s")
		if got := strings.Count(f.logged(), "Could not save the policies"); got != 1 {
			t.Errorf("the log has %d warnings, want 1:\n%s", got, f.logged())
		}
	})
}

func TestKeptPoliciesAreOutdatedByLaterData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newKeepingFixture(t)
		save := func() {
			time.Sleep(time.Millisecond)
			if err := f.Snapshots.write(0, directly); err != nil {
				t.Fatal(err)
			}
		}
		f.keep("a l 1/1s")
		save()
		f.wantKept("after a crash", "a l 1/1s")
		f.ClosePolicies()
		f.wantKept("after a stop", "a l 1/1s")
		save()
		if got, err := keptLine(f.disk, f.Config()); got != "" || err == nil || !strings.Contains(err.Error(), "outdated") {
			t.Errorf("after another server has saved, a start finds %q and the error %v, want an outdated copy", got, err)
		}
	})
}

// storeOnDisk returns a store that can do nothing but keep policies and lock its dir.
func storeOnDisk(t *testing.T, c *config.Config) *Store {
	log, _ := unittest.Log(t)
	s := New(Options{Disk: vfs.OS{}, Config: func() *config.Config { return c }, Log: log})
	t.Cleanup(s.UnlockDir)
	return s
}

func TestKeptPoliciesAreOfOnePath(t *testing.T) {
	root := t.TempDir()
	first, moved := filepath.Join(root, "first"), filepath.Join(root, "deep", "moved")
	for _, row := range []struct {
		file, thenDir, thenFile string
		applies                 bool
	}{
		{"p.conf", first, "p.conf", true},
		{"p.conf", first, first + "/./p.conf", true},
		{first + "/p.conf", first, "./p.conf", true},
		{`a "b" #c %d.conf`, first, `a "b" #c %d.conf`, true},
		{"p.conf", moved, "p.conf", true},
		{"../p.conf", moved, "../p.conf", true},
		{first + "/p.conf", moved, moved + "/p.conf", true},
		{root + "/p.conf", moved, root + "/p.conf", true},
		{"p.conf", first, "deploy/p.conf", false},
		{root + "/p.conf", moved, "p.conf", false},
		{"p.conf", first, "", false},
	} {
		c := unittest.Config(t, "save 60 1")
		c.Dir, c.PolicyFile = first, row.file
		for _, dir := range []string{first, moved} {
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		storeOnDisk(t, c).KeepPolicies(c.Path(row.file), storedForm(t, "a l 1/1s"))
		if err := os.Rename(keptPath(first), keptPath(row.thenDir)); err != nil {
			t.Fatal(err)
		}
		c.Dir, c.PolicyFile = row.thenDir, row.thenFile
		if got, err := keptLine(vfs.OS{}, c); (got != "") != row.applies || err != nil {
			t.Errorf("%+v: a start finds %q and the error %v", row, got, err)
		}
	}
}

func TestOnlyASavingServerWithTheLockKeepsPolicies(t *testing.T) {
	own, guest := unittest.Config(t, "save 60 1", "policy-file /p"), unittest.Config(t, `save ""`, "policy-file /p")
	own.Dir = t.TempDir()
	guest.Dir = own.Dir
	owner, other := storeOnDisk(t, own), storeOnDisk(t, guest)
	want := func(when string, c config.Config, line string) {
		t.Helper()
		if got, err := keptLine(vfs.OS{}, &c); got != line || err != nil {
			t.Errorf("%s, a start finds %q and the error %v, want %q", when, got, err, line)
		}
	}
	if err := owner.LockDir(own); err != nil {
		t.Fatal(err)
	}
	owner.KeepPolicies("/p", storedForm(t, "own l 1/1s"))
	want("without saving", *guest, "")
	for _, guest.AppendOnly = range []bool{false, true, false} {
		if other.KeepPolicies("/p", storedForm(t, "guest l 1/1s")) {
			t.Errorf("with appendonly %t, a server keeps its policies in another's dir", guest.AppendOnly)
		}
		other.ClosePolicies()
		want("beside another server", *own, "own l 1/1s")
	}

	// The copy follows CONFIG SET, and none stays behind.
	before := *own
	own.Dir = t.TempDir()
	owner.KeepPolicies("/p", storedForm(t, "own l 1/1s"))
	want("in the former dir", before, "")
	want("in the new dir", *own, "own l 1/1s")
	before, own.Save = *own, nil
	owner.KeepPolicies("/p", storedForm(t, "own l 1/1s"))
	want("after saving was turned off", before, "")
}
