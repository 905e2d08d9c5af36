package acl

import (
	"strings"

	"github.com/cellserver/cellserver/internal/glob"
)

// A Key is a key of a command and what the command does with it.
type Key struct {
	Name   []byte
	Access Access
}

// A Channel is a channel of a command, or a pattern of them (PSUBSCRIBE): the user must have that very pattern.
type Channel struct {
	Name      []byte
	IsPattern bool
}

// A Request is a command to be checked.
type Request struct {
	Command       CommandID
	FirstArgument []byte // the word after the command's name; nil where there is none
	Keys          []Key
	Channels      []Channel
}

// Check returns nil if the user may run the request. If several selectors deny it, Check returns the denial that came
// furthest.
func (s *Store) Check(u *User, r *Request) *Denial {
	p := u.current.Load()
	if p.unrestricted {
		return nil
	}
	var reason Reason
	var index int
	for _, each := range p.selectors {
		denied, at := each.check(s.catalogue, r)
		if denied == 0 {
			return nil
		}
		if denied > reason || denied == reason && at > index {
			reason, index = denied, at
		}
	}
	denial := &Denial{Reason: reason}
	switch reason {
	case DeniedCommand:
		denial.Object = s.catalogue.Name(r.Command)
	case DeniedKey:
		denial.Object = string(r.Keys[index].Name)
	case DeniedChannel:
		denial.Object = string(r.Channels[index].Name)
	}
	return denial
}

// MayUpdate reports whether one selector lets the user run a command, whatever its first argument, and
// read and write all these keys. If so, Check allows every request of that command on these keys and
// no channels. If not, only Check can tell. MayUpdate takes a fraction of Check's time.
func (u *User) MayUpdate(command CommandID, keys ...[]byte) bool {
selectors:
	for _, each := range u.current.Load().selectors {
		if !each.allows(command) {
			continue
		}
		for _, key := range keys {
			if !each.allowsKey(key, Read|Write) {
				continue selectors
			}
		}
		return true
	}
	return false
}

// check returns 0 if the selector allows the request, or else why not and the key or channel concerned.
func (s *selector) check(c *Catalogue, r *Request) (reason Reason, index int) {
	if !s.allowsCommand(c, r) {
		return DeniedCommand, 0
	}
	for i := range r.Keys {
		if !s.allowsKey(r.Keys[i].Name, r.Keys[i].Access) {
			return DeniedKey, i
		}
	}
	for i := range r.Channels {
		if !s.allowsChannel(&r.Channels[i]) {
			return DeniedChannel, i
		}
	}
	return 0, 0
}

func (s *selector) allowsCommand(c *Catalogue, r *Request) bool {
	if s.allows(r.Command) || c.entries[r.Command].noAuth {
		return true
	}
	if r.FirstArgument == nil {
		return false
	}
	for _, argument := range s.firstArguments[r.Command] {
		if strings.EqualFold(argument, string(r.FirstArgument)) {
			return true
		}
	}
	return false
}

func (s *selector) allowsKey(key []byte, access Access) bool {
	if s.allKeys {
		return true
	}
	for i := range s.keys {
		p := &s.keys[i]
		n := len(p.literal)
		// Most patterns that don't fit differ in the first byte, which takes no call to compare.
		if p.access&access != access || len(key) < n || n > 0 && key[0] != p.literal[0] || string(key[:n]) != p.literal {
			continue
		}
		if p.isPrefix || glob.Match([]byte(p.pattern[n:]), key[n:]) {
			return true
		}
	}
	return false
}

func (s *selector) allowsChannel(channel *Channel) bool {
	if s.allChannels {
		return true
	}
	for _, pattern := range s.channels {
		if channel.IsPattern && pattern == string(channel.Name) || !channel.IsPattern && glob.Match([]byte(pattern), channel.Name) {
			return true
		}
	}
	return false
}

// MayReceive says whether the user may have a subscription. A subscription lasts, so whenever a user changes, the server
// checks all subscriptions of the user's connections, and closes the connections that have a forbidden one, as Redis does.
func (u *User) MayReceive(channel Channel) bool {
	for _, each := range u.current.Load().selectors {
		if each.allowsChannel(&channel) {
			return true
		}
	}
	return false
}
