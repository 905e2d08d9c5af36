package drift

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/server/logging"
)

const (
	// Grace is how long a difference must last to count, since a new file does not reach all servers
	// at once. It is also how long a server may be silent before it is forgotten.
	Grace = 30 * time.Second
	// None is the digest of a server without a policy file.
	None = "none"

	// maxDigestBytes is the length of a whole SHA-256 in hexadecimal.
	maxDigestBytes = 64
)

// Options are what a Tracker needs of a server.
type Options struct {
	Log    *logging.Logger
	Now    func() int64  // in nanoseconds
	Digest func() string // of the policies in use; "": there is no policy file
}

// A Tracker has the servers whose digest differs. Any goroutine may use it once its Options are set.
type Tracker struct {
	Options

	mu          sync.Mutex
	differences map[string]*difference // by address
}

type difference struct {
	sinceNs, heardNs int64
	lasts            bool // it has been logged
}

// Own returns the digest to tell other servers.
func (t *Tracker) Own() string { return cmp.Or(t.Digest(), None) }

// Hear notes the digest that the server at an address has just told, and logs when a difference has
// lasted for Grace, and when such a one ends. It ignores a text that is no digest.
func (t *Tracker) Hear(address, digest string) {
	if digest != None && (digest == "" || len(digest) > maxDigestBytes || strings.Trim(digest, "0123456789abcdef") != "") {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	own, now, d := t.Own(), t.Now(), t.differences[address]
	switch {
	case digest == own:
		if d != nil && d.lasts {
			t.Log.Warning("The policies no longer differ from those of %s: both have digest %s", address, own)
		}
		delete(t.differences, address)
	case d == nil, now < d.heardNs: // the clock has been set back
		if t.differences == nil {
			t.differences = make(map[string]*difference)
		}
		t.differences[address] = &difference{sinceNs: now, heardNs: now}
	default:
		if d.heardNs = now; !d.lasts && now-d.sinceNs >= int64(Grace) {
			d.lasts = true
			t.Log.Warning("The policies differ from those of %s, which has %s, while this server has %s. Give both the same file.",
				address, describe(digest), describe(own))
		}
	}
}

func describe(digest string) string {
	if digest == None {
		return "no policy file"
	}
	return "digest " + digest
}

// Expire forgets the servers that have told no digest for Grace.
func (t *Tracker) Expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for address, d := range t.differences {
		if time.Duration(t.Now()-d.heardNs).Abs() < Grace {
			continue
		}
		if d.lasts {
			t.Log.Warning("The policies are no longer compared with those of %s, which has told no digest for %v", address, Grace)
		}
		delete(t.differences, address)
	}
}

// Differing returns the sorted addresses of the servers whose difference has lasted for Grace.
func (t *Tracker) Differing() (addresses []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for address, d := range t.differences {
		if d.lasts {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}
