package masterlink

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/drift"
	"github.com/cellserver/cellserver/server/internal/peer"
)

// ExchangeDigests tells the master the digest of this server's policies, and hears the master's.
//
// It uses a short connection of its own, since whatever a master sends on the link counts as stream.
// It opens none unless the master has told a digest in the handshake, and one of the two has policies.
func (f *Follower) ExchangeDigests(k *Link) {
	if !k.IsUp() || !k.comparesDigests.Load() {
		return
	}
	digest, err := f.ask(k, replication.DigestPrefix, f.Drift.Own())
	if err != nil {
		f.Log.Verbose("Could not compare the policies with the master's: %v", err)
		return
	}
	f.Drift.Hear(k.Address(), digest)
}

// ProfilePrefix begins the capability, and the reply to it, that carry the profiles of package health.
const ProfilePrefix = "cellserver-profile="

// ExchangeProfiles is ExchangeDigests for a profile. It returns the master's, or "".
func (f *Follower) ExchangeProfiles(k *Link, own string) string {
	if !k.IsUp() || !k.takesProfiles.Load() {
		return ""
	}
	profile, err := f.ask(k, ProfilePrefix, own)
	answer, _ := errors.AsType[peer.AnsweredError](err)
	k.refusesLogin.Store(slices.ContainsFunc([]string{"WRONGPASS", "NOAUTH", "NOPERM", "ERR AUTH"},
		func(start string) bool { return strings.HasPrefix(string(answer), start) }))
	if profile == "+OK" { // up to 0.8.0
		k.takesProfiles.Store(false)
	}
	if err != nil || profile == "+OK" {
		return ""
	}
	return profile
}

// Address returns the master's host and port.
func (k *Link) Address() string { return net.JoinHostPort(k.Host, strconv.Itoa(k.Port)) }

// RefusesLogin reports whether the link is up, although the master would refuse a new connection.
func (k *Link) RefusesLogin() bool { return k.IsUp() && k.refusesLogin.Load() }

func (f *Follower) ask(k *Link, prefix, own string) (string, error) {
	ctx, cancel := context.WithTimeout(k.ctx, drift.Interval)
	defer cancel()
	conn, err := f.Dial(ctx, k.Address())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends the wait for an answer
	self, in := f.introduction(), bufio.NewReader(conn)
	if err := peer.LogIn(conn, in, self.User, self.Password); err != nil {
		return "", err
	}
	words := []string{"REPLCONF", "listening-port", strconv.Itoa(self.Port)}
	if self.Address != "" {
		words = append(words, "ip-address", self.Address)
	}
	reply, err := peer.Exchange(conn, in, append(words, "capa", prefix+own)...)
	return strings.TrimPrefix(reply, "+"+prefix), err
}
