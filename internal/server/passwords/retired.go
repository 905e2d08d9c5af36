package passwords

import (
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
)

// expire removes the passwords that have been in no file for their grace period.
func (d *Dir) expire(now time.Time) {
	for c := range d.added {
		isUnknown := d.unreadable == nil || d.unreadable[c.user]
		since, wasMissing := d.missing[c]
		switch {
		case d.files[c.user] == c.password || d.files[c.user+previous] == c.password:
			delete(d.missing, c)
		case !wasMissing && isUnknown: // a fault of the disk must not lock everybody out
		case !wasMissing:
			d.missing[c] = now
		case now.Sub(since) >= d.gracePeriodOf(c.user):
			if d.remove(c) {
				d.log.Notice("password-dir: an old password of the user %q is no longer valid", c.user)
			}
		}
	}
}

// gracePeriodOf is longer for the nodes of a cluster, which go on logging in with the old password for loginDelay.
func (d *Dir) gracePeriodOf(user string) time.Duration {
	if d.inCluster && user == d.masterUser {
		return loginDelay + gracePeriod
	}
	return gracePeriod
}

// hashes describes the passwords for other goroutines, each as its user's name, a space and its hash.
type hashes struct {
	given   map[string]bool // those in the files, and those that a user or masterauth still has from there
	retired []string        // those of the users that no file has any more, sorted
}

// Retired returns the passwords that are valid though no file has them any more, each as its user's name, a space and
// its hash. Any goroutine may call it, also on a nil Dir.
func (d *Dir) Retired() []string {
	if d == nil {
		return nil
	}
	return d.published.Load().retired
}

// HasGiven reports whether the password of a hash has come from the directory. Any goroutine may call it, also on a
// nil Dir.
func (d *Dir) HasGiven(user, hash string) bool {
	return d != nil && d.published.Load().given[user+" "+hash]
}

func (d *Dir) publish() {
	h := &hashes{given: map[string]bool{}}
	if d.masterAuth != "" {
		h.given[d.masterUser+" "+acl.Hash(d.masterAuth)] = true
	}
	for file, content := range d.files { // a look before its user gets it, so CONFIG REWRITE never finds it there first
		for _, spelling := range spellings(content) {
			h.given[strings.TrimSuffix(file, previous)+" "+acl.Hash(spelling)] = true
		}
	}
	for c := range d.added {
		for _, spelling := range spellings(c.password) {
			entry := c.user + " " + acl.Hash(spelling)
			h.given[entry] = true
			if !slices.Contains(d.inFiles(c.user), spelling) {
				h.retired = append(h.retired, entry)
			}
		}
	}
	slices.Sort(h.retired)
	d.published.Store(h)
}
