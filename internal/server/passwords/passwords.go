package passwords

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
)

const (
	previous = "-previous"
	// maxBytes is the longest password. A longer file was put there by mistake.
	maxBytes = 4 << 10
	// loginDelay is how long the other servers get to learn of a password before this one logs in with
	// it. Kubernetes takes up to a minute and a half to update a mounted Secret.
	loginDelay = 2 * time.Minute
	// gracePeriod is how long a password stays valid after it has left the files, so that clients can learn of the next.
	gracePeriod = 2 * time.Minute
)

type credential struct{ user, password string }

// A Dir gives the passwords in a directory to the users. It is for one goroutine at a time.
type Dir struct {
	path       string
	masterUser string
	inCluster  bool
	users      *acl.Store
	log        *logging.Logger

	files      map[string]string        // as last read, by name
	unreadable map[string]bool          // the users of whom that reading missed a file; nil: it missed them all
	added      map[credential]time.Time // zero for those that were there at the start
	missing    map[credential]time.Time // since when no file has had one of those
	masterAuth string                   // as last set
	keepsLogin bool                     // the configuration's masterauth is for a server with other passwords
	published  atomic.Pointer[hashes]
}

// Load reads password-dir at the start. It calls defineUsers, adds the passwords to the users, and may set masterauth
// in c. Without the directive it only calls defineUsers, and returns nil.
func Load(c *config.Config, users *acl.Store, log *logging.Logger, defineUsers func(*config.Config) error) (*Dir, error) {
	if c.PasswordDir == "" {
		return nil, defineUsers(c)
	}
	d := &Dir{
		path: c.Path(c.PasswordDir), masterUser: cmp.Or(c.MasterUser, acl.DefaultUser), inCluster: c.ClusterEnabled,
		users: users, log: log, added: map[credential]time.Time{}, missing: map[credential]time.Time{},
	}
	if err := d.read(); err != nil {
		return nil, fmt.Errorf("password-dir: %w", err)
	}
	if err := d.checkRequirePass(c); err != nil {
		return nil, err
	}
	if err := defineUsers(c); err != nil {
		return nil, err
	}
	d.warnOfOtherPasswords()
	for name, password := range d.files {
		if err := d.add(name, password, time.Time{}); err != nil {
			return nil, fmt.Errorf("password-dir: %w", err)
		}
	}
	d.chooseLogin(c)
	d.publish()
	return d, nil
}

// Watch reads the directory once a second until stop is closed. It logs a lasting fault once.
func (d *Dir) Watch(stop <-chan struct{}, setMasterAuth func(string) error) {
	logged := ""
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Second):
		}
		if err := d.reload(time.Now(), setMasterAuth); err == nil {
			logged = ""
		} else if err.Error() != logged {
			logged = err.Error()
			d.log.Warning("password-dir: %v", err)
		}
	}
}

func (d *Dir) reload(now time.Time, setMasterAuth func(string) error) error {
	before := d.files
	fault := d.read()
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		if d.files[name] == before[name] { // otherwise it may be half-written
			fault = cmp.Or(fault, d.add(name, d.files[name], now))
		} else if strings.HasPrefix(d.files[name], before[name]) {
			d.withdraw(name, before[name], now)
		}
	}
	d.expire(now)
	defer d.publish()
	next := d.preferredLogin()
	since, added := d.added[credential{d.masterUser, next}]
	if added && !d.keepsLogin && next != d.masterAuth && now.Sub(since) >= loginDelay {
		if err := setMasterAuth(next); err != nil {
			return err
		}
		d.masterAuth = next
		d.log.Notice("password-dir: this server now logs in to others with a new password")
	}
	return fault
}

func (d *Dir) preferredLogin() string {
	return cmp.Or(d.files[d.masterUser+previous], d.files[d.masterUser])
}

// read reads all files that it can, and returns the first fault.
func (d *Dir) read() error {
	d.files, d.unreadable = map[string]string{}, nil
	entries, fault := os.ReadDir(d.path)
	if fault != nil {
		return fault
	}
	d.unreadable = map[string]bool{}
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, ".") { // Kubernetes keeps its own entries there
			continue
		}
		switch password, err := readPassword(filepath.Join(d.path, name)); {
		case err != nil:
			fault = cmp.Or(fault, err)
			if !errors.Is(err, os.ErrNotExist) { // a link that leads nowhere has no password
				d.unreadable[strings.TrimSuffix(name, previous)] = true
			}
		case password != "":
			d.files[name] = password
		case !strings.HasSuffix(name, previous):
			fault = cmp.Or(fault, fmt.Errorf("the file %q is empty", name))
		}
	}
	if fault == nil && len(d.files) == 0 {
		return errors.New("there is no password in " + d.path)
	}
	return fault
}

func readPassword(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxBytes) {
		return "", fmt.Errorf("%q is not a file of at most %d bytes", path, maxBytes)
	}
	content, err := os.ReadFile(path)
	return string(content), err
}

// add gives a file's password to its user, once. So ACL SETUSER can take it away again.
func (d *Dir) add(file, password string, now time.Time) error {
	name := strings.TrimSuffix(file, previous)
	if _, added := d.added[credential{name, password}]; added {
		return nil
	}
	if d.users.User(name) == nil {
		return fmt.Errorf("the file %q is not named after a user", file)
	}
	d.added[credential{name, password}] = now
	for _, spelling := range spellings(password) {
		if err := d.users.SetUser(name, []string{"#" + acl.Hash(spelling)}); err != nil {
			return err
		}
	}
	d.tellOfSpelling(file, password)
	if !now.IsZero() {
		d.log.Notice("password-dir: the user %q has a new password", name)
	}
	return nil
}

// withdraw takes back a recent password that has turned out to be the beginning of its file's. It would
// be easier to guess.
func (d *Dir) withdraw(file, part string, now time.Time) {
	name := strings.TrimSuffix(file, previous)
	since, added := d.added[credential{name, part}]
	if !added || now.Sub(since) >= loginDelay || d.files[name] == part || d.files[name+previous] == part {
		return
	}
	if d.remove(credential{name, part}) {
		d.log.Warning("password-dir: the file %q was half-written, and its first part is no longer a password", file)
	}
}

// remove takes a password from its user, in each spelling that no other password shares. It reports whether there was one.
func (d *Dir) remove(c credential) (removed bool) {
	delete(d.added, c)
	delete(d.missing, c)
	for _, spelling := range spellings(c.password) {
		if !d.stillGives(c.user, spelling) && d.users.SetUser(c.user, []string{"!" + acl.Hash(spelling)}) == nil { // or it is gone already
			removed = true
		}
	}
	return removed
}
