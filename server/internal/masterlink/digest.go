package masterlink

import (
	"bufio"
	"context"
	"net"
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
	address := net.JoinHostPort(k.Host, strconv.Itoa(k.Port))
	digest, err := f.askDigest(k, address)
	if err != nil {
		f.Log.Verbose("Could not compare the policies with the master's: %v", err)
		return
	}
	f.Drift.Hear(address, digest)
}

func (f *Follower) askDigest(k *Link, address string) (string, error) {
	ctx, cancel := context.WithTimeout(k.ctx, drift.Interval)
	defer cancel()
	conn, err := f.Dial(ctx, address)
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
	reply, err := peer.Exchange(conn, in, append(words, "capa", replication.DigestPrefix+self.Digest)...)
	return strings.TrimPrefix(reply, "+"+replication.DigestPrefix), err
}
