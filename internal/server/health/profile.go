package health

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A profile is what a node tells other nodes of itself, as JSON. Other releases read it, so a missing
// field must mean that there is nothing to compare.
type profile struct {
	Version        string
	Kinds          []string // of its problems
	NeverTakesOver bool
	NeedsReplicas  int // to accept calls as a master
	MaxClients     int
	ListedNodes    int    // in cluster-nodes
	Policies       string // their digest, for package drift
	Settings       map[string]string
	Users          map[string]user // those that are on
}

// A user has digests in place of its rules and passwords.
type user struct {
	Rules      string   // "": it may do everything
	NoPassword bool     `json:",omitempty"`
	Passwords  []string `json:",omitempty"`
	Retired    []string `json:",omitempty"` // valid only for a few more minutes, since password-dir has lost them
}

func (u user) accepts(password string) bool {
	return u.NoPassword || slices.Contains(u.Passwords, password) || slices.Contains(u.Retired, password)
}

func digest(parts ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return fmt.Sprintf("%x", sum[:4])
}

func describeUsers(store *acl.Store, retired []string) map[string]user {
	users := map[string]user{}
	for _, name := range store.Names() {
		found := store.User(name)
		if found == nil {
			continue
		}
		d, u := store.Describe(found), user{NoPassword: found.HasNoPassword()}
		if !slices.Contains(d.Flags, "on") {
			continue
		}
		if !found.Unrestricted() {
			u.Rules = digest(inOrder(d.Permissions), selectorsInOrder(d.Selectors))
		}
		for _, hash := range d.Passwords {
			if slices.Contains(retired, name+" "+hash) {
				u.Retired = append(u.Retired, digest(name, hash))
			} else {
				u.Passwords = append(u.Passwords, digest(name, hash))
			}
		}
		users[describe.Name(name)] = u // JSON would alter a name that is no UTF-8
	}
	return users
}

// inOrder sorts the patterns, whose order has no effect.
func inOrder(p acl.Permissions) string {
	return fmt.Sprint(p.Commands, slices.Sorted(strings.FieldsSeq(p.Keys+" "+p.Channels)))
}

func selectorsInOrder(selectors []acl.Permissions) (all []string) {
	for _, s := range selectors {
		all = append(all, inOrder(s))
	}
	slices.Sort(all)
	return all
}

// admitsNode reports whether a node with that configuration can log in.
func (p *profile) admitsNode(c *config.Config) bool {
	login := c.PeerLogin()
	name := cmp.Or(login.User, acl.DefaultUser)
	u := p.Users[describe.Name(name)]
	if u.NoPassword {
		return login.IsOwn || login.User != "" // AUTH refuses a password that nobody has set
	}
	return login.Password != "" && u.accepts(digest(name, fmt.Sprintf("%x", sha256.Sum256([]byte(login.Password)))))
}
