package remote

import (
	"errors"
	"fmt"
	"net"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
)

// Seeds returns the URL's addresses. For Sentinels, it returns their master, and then its replicas.
func (s *Session) Seeds() ([]string, error) {
	if s.MasterSet == "" {
		return s.Addrs, nil
	}
	sentinels := s.forSentinels()
	defer sentinels.Close()
	var failures []error
	for _, address := range s.Addrs {
		seeds, err := sentinels.askSentinel(address)
		if err == nil {
			return seeds, nil
		}
		failures = append(failures, fmt.Errorf("the Sentinel %s: %w", address, err))
	}
	return nil, errors.Join(failures...)
}

func (s *Session) forSentinels() *Session {
	sentinels := newSession(s.Server, s.timeout)
	sentinels.Username, sentinels.Password, sentinels.DB = s.SentinelUsername, s.SentinelPassword, 0
	return sentinels
}

// AskQuorum returns for each of the URL's Sentinels why it could not start a failover, or nil if it could.
func (s *Session) AskQuorum() []error {
	if s.MasterSet == "" {
		return nil
	}
	sentinels := s.forSentinels()
	defer sentinels.Close()
	return Each(s.Addrs, func(address string) error {
		_, err := sentinels.Do(address, "SENTINEL", "CKQUORUM", s.MasterSet)
		return err
	})
}

func (s *Session) askSentinel(address string) (seeds []string, err error) {
	master, err := s.Do(address, "SENTINEL", "MASTER", s.MasterSet)
	if err != nil {
		return nil, err
	}
	reply, err := s.Do(address, "SENTINEL", "REPLICAS", s.MasterSet)
	replicas, _ := reply.([]any)
	for _, server := range append([]any{master}, replicas...) {
		fields, _ := server.(map[string]any)
		host, _ := fields["ip"].(string)
		port, _ := fields["port"].(string)
		if host == "" {
			return nil, errors.New("its reply has no address")
		}
		seeds = append(seeds, term.Safe(net.JoinHostPort(host, port)))
	}
	return seeds, err
}

// An Entry is the node at which a command begins: a master, or any node of a cluster.
type Entry struct {
	Address string
	Info    Info     // nil if the user may not read it
	Notes   []string // sentences on why its answers may be incomplete
}

// maxReplicaChain ends the search among replicas that follow each other in a circle.
const maxReplicaChain = 8

// Enter returns the first seed that answers. Outside a cluster it goes on from a replica to the master,
// since only that knows of refusals.
func (s *Session) Enter() (Entry, error) {
	seeds, err := s.Seeds()
	failures := []error{err}
	for _, address := range seeds {
		info, err := s.Info(address)
		if Code(err) == "NOPERM" {
			return Entry{Address: address, Notes: []string{fmt.Sprintf("Other nodes and databases may be missing: %v.", err)}}, nil
		} else if err == nil {
			return s.toMaster(Entry{Address: address, Info: info}), nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", address, err))
	}
	return Entry{}, errors.Join(failures...)
}

func (s *Session) toMaster(e Entry) Entry {
	for i := 0; i < maxReplicaChain && e.Info.Master() != "" && !e.Info.InCluster(); i++ {
		master := e.Info.Master()
		info, err := s.Info(master)
		if err != nil {
			e.Notes = []string{fmt.Sprintf("This answer is a replica's, which knows no refusals and may be behind. Its master %s cannot be read: %v.", master, err)}
			break
		}
		e = Entry{Address: master, Info: info}
	}
	return e
}
