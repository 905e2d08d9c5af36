package remote

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
)

// A Member is a line of CLUSTER NODES.
type Member struct {
	ID, Address string
	MasterID    string // empty for a master
	Slots       int    // how many it has
	MovingSlots int    // known only in a node's own line

	flags []string
}

// Is reports whether the member has a flag, such as myself or fail.
func (m Member) Is(flag string) bool { return slices.Contains(m.flags, flag) }

// Members returns the cluster as one node sees it.
func (s *Session) Members(address string) ([]Member, error) {
	text, err := s.text(address, "CLUSTER", "NODES")
	if err != nil {
		return nil, err
	}
	return ParseMembers(text, address)
}

// ParseMembers reads the reply to CLUSTER NODES of the node at an address.
func ParseMembers(text, address string) (members []Member, err error) {
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		fields := strings.Fields(term.Safe(line))
		if len(fields) < 8 {
			return nil, &ReplyError{"ERR", "its reply to CLUSTER NODES is no list of nodes"}
		}
		names := strings.Split(fields[1]+",", ",")
		endpoint, _, _ := strings.Cut(names[0], "@")
		m := Member{
			ID: fields[0], Address: announced(endpoint, names[1], address),
			MasterID: strings.TrimPrefix(fields[3], "-"), flags: strings.Split(fields[2], ","),
		}
		for _, slots := range fields[8:] {
			var first, last int
			if n, _ := fmt.Sscanf(slots, "%d-%d", &first, &last); n > 0 {
				m.Slots += max(first, last) - first + 1
			} else {
				m.MovingSlots++
			}
		}
		members = append(members, m)
	}
	return members, nil
}

// announced returns the address for a cluster's host:port, which has no brackets around IPv6, and no
// host if that is the same as in from. A hostname takes the host's place, since certificates name it.
func announced(endpoint, hostname, from string) string {
	colon := strings.LastIndexByte(endpoint, ':')
	same, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(hostname, strings.Trim(endpoint[:max(0, colon)], "[]"), same), endpoint[colon+1:])
}
