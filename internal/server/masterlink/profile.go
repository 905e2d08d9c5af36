package masterlink

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/server/peer"
)

// ProfilePrefix begins the capability, and the reply to it, that carry the profiles of package health.
const ProfilePrefix = "cellserver-profile="

// profileTimeout is how long a master may take to answer with its profile.
const profileTimeout = 5 * time.Second

// ExchangeProfiles tells a cellserver master this server's profile, and returns the master's, or "".
//
// It uses a short connection of its own, since whatever a master sends on the link counts as stream.
func (f *Follower) ExchangeProfiles(k *Link, own string) string {
	if !k.IsUp() || !k.takesProfiles.Load() {
		return ""
	}
	profile, err := f.askProfile(k, own)
	answer, _ := errors.AsType[peer.AnsweredError](err)
	if strings.HasPrefix(string(answer), "NOAUTH") && k.skipsLogin.Swap(false) {
		return f.ExchangeProfiles(k, own) // the master has been given a password since the link came up
	}
	k.refusesLogin.Store(slices.ContainsFunc([]string{"WRONGPASS", "NOAUTH", "NOPERM", "ERR AUTH"},
		func(start string) bool { return strings.HasPrefix(string(answer), start) }))
	if err != nil {
		return ""
	}
	return profile
}

// Address returns the master's host and port.
func (k *Link) Address() string { return net.JoinHostPort(k.Host, strconv.Itoa(k.Port)) }

// RefusesLogin reports whether the link is up, although the master would refuse a new connection.
func (k *Link) RefusesLogin() bool { return k.IsUp() && k.refusesLogin.Load() }

func (f *Follower) askProfile(k *Link, own string) (string, error) {
	ctx, cancel := context.WithTimeout(k.ctx, profileTimeout)
	defer cancel()
	conn, err := f.Dial(ctx, k.Address())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends the wait for an answer
	self, in := f.introduction(), bufio.NewReader(conn)
	if !self.OnlyIfAsked || !k.skipsLogin.Load() { // a master without a password would count a failed login
		if err := peer.LogInAsPeer(conn, in, f.Config()); err != nil {
			return "", err
		}
	}
	words := []string{"REPLCONF", "listening-port", strconv.Itoa(self.Port)}
	if self.Address != "" {
		words = append(words, "ip-address", self.Address)
	}
	words = append(words, "capa", ProfilePrefix+own)
	reply, err := peer.Exchange(conn, in, words...)
	return strings.TrimPrefix(reply, "+"+ProfilePrefix), err
}
