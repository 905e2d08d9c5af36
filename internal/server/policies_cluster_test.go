package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/slot"
)

// movingPolicies gives an identity with a plan four keys: its assignments and three kinds of counter.
const movingPolicies = `
api      bucket  1/1h burst 5
api      window  100/1d window
api      log     100/1d log
api:pro  bucket  1/1h burst 10
`

const checkScript = "return redis.call('cl.check', KEYS[1], 'api', 1)"

// A slotMove is two nodes, between which the slot of an identity moves key by key.
type slotMove struct {
	t              *testing.T
	nodes          []*Server // the source and the target
	source, target *client
	slot           int
	ask            string // the source's reply for what it no longer has
}

// startSlotMove gives the identities, which share a slot, a plan and one call, and opens the slot.
func startSlotMove(t *testing.T, configure func(*Config), identities ...string) *slotMove {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte(movingPolicies), 0o600); err != nil {
		t.Fatal(err)
	}
	m := &slotMove{t: t, slot: slot.Of([]byte(identities[0]))}
	m.nodes = startCluster(t, 2, 0, func(c *Config) {
		if c.PolicyFile, c.Shards = path, 2; configure != nil {
			configure(c)
		}
	})
	if m.slot >= slot.Count/2 {
		m.nodes[0], m.nodes[1] = m.nodes[1], m.nodes[0]
	}
	m.source, m.target = dial(t, m.nodes[0]), dial(t, m.nodes[1])
	m.ask = fmt.Sprintf("-ASK %d %s", m.slot, clientAddressOf(m.nodes[1]))
	for _, id := range identities {
		m.want(m.source, "OK", "CL.ASSIGN", id, "PLAN", "pro")
		m.want(m.source, proLeft(9), "CL.CHECK", id, "api", "1")
	}
	ids := idsOf(m.nodes)
	m.target.expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", m.slot, ids[0]), "OK")
	m.source.expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", m.slot, ids[1]), "OK")
	return m
}

// proLeft matches the reply to an allowed call of an identity that has its plan and all its counters.
func proLeft(n int) string {
	return fmt.Sprintf(`[0 0 -1 [["api" "bucket" * 10 %d -1 * 1 0] ["api" "window" * 100 %d -1 * 1 0] ["api" "log" * 100 %[2]d -1 * 1 0]]]`, n, 90+n)
}

func (m *slotMove) want(c *client, reply string, words ...string) {
	m.t.Helper()
	if got := c.do(words...); !fits(reply, got) {
		m.t.Errorf("%.40q: %s, want %s", words, got, reply)
	}
}

// wantAsking is want for a client that the source has sent to the target.
func (m *slotMove) wantAsking(reply string, words ...string) {
	m.t.Helper()
	m.target.expect("ASKING", "OK")
	m.want(m.target, reply, words...)
}

func (m *slotMove) wantKeys(atSource, atTarget int) {
	m.t.Helper()
	m.want(m.source, fmt.Sprint(atSource), "DBSIZE")
	m.want(m.target, fmt.Sprint(atTarget), "DBSIZE")
}

// migrate returns the words of a MIGRATE of the identity's key with that suffix.
func (m *slotMove) migrate(id, suffix string, options ...string) []string {
	key := string(policy.AppendPrefix(nil, []byte(id))) + suffix
	return append([]string{"MIGRATE", "127.0.0.1", fmt.Sprint(m.nodes[1].config().Port), key, "0", "60000"}, options...)
}

// TestIdentityMovesWhole: MIGRATE of any key of an identity takes its other keys, and nobody else's.
// One node serves the identity at each step, in all ways in which a command comes.
func TestIdentityMovesWhole(t *testing.T) {
	parallel(t)
	everyShardCount(t, func(t *testing.T, configure func(*Config)) {
		long := "{bar}" + strings.Repeat("x", 60_000)
		identities := []string{"bar", "{bar}", "\x00\xff\r\n{bar}:api", long + "1", long + "2"}
		suffixes := []string{"", ":api:bucket:1/1h", ":api:window:w/1d", ":api:log:l/1d", ":api:never:1/1s"}
		m := startSlotMove(t, configure, identities...)
		for i, id := range identities {
			m.want(m.source, proLeft(8), "CL.CHECK", id, "api", "1")
			m.want(m.source, proLeft(7), "EVAL", checkScript, "1", id)
			m.want(m.source, "OK", "MULTI")
			m.want(m.source, "QUEUED", "CL.CHECK", id, "api", "1")
			m.want(m.source, "QUEUED", "EVAL", checkScript, "1", id)
			m.want(m.source, "["+proLeft(6)+" "+proLeft(5)+"]", "EXEC")

			m.want(m.source, "OK", m.migrate(id, suffixes[i])...)
			m.wantKeys(4*(len(identities)-i-1), 4*(i+1))
			m.want(m.source, "NOKEY", m.migrate(id, suffixes[i])...)

			for _, words := range [][]string{
				{"CL.CHECK", id, "api", "1"}, {"CL.CHARGE", id, "api", "1"}, {"CL.USAGE", id}, {"CL.RESET", id},
				{"CL.ASSIGN", id, "BLOCK"}, {"CL.UNASSIGN", id, "PLAN"}, {"EVAL", checkScript, "1", id},
			} {
				m.want(m.source, m.ask, words...)
			}
			m.want(m.source, "OK", "MULTI")
			m.want(m.source, m.ask, "CL.CHECK", id, "api", "1")
			m.want(m.source, "OK", "DISCARD")

			m.want(m.target, "-MOVED *", "CL.CHECK", id, "api", "1")
			m.wantAsking(proLeft(4), "CL.CHECK", id, "api", "1")
			m.wantAsking(proLeft(3), "EVAL", checkScript, "1", id)
			m.wantAsking("OK", "MULTI")
			m.want(m.target, "QUEUED", "CL.CHECK", id, "api", "1")
			m.want(m.target, "QUEUED", "EVAL", checkScript, "1", id)
			m.want(m.target, "["+proLeft(2)+" "+proLeft(1)+"]", "EXEC")
		}
		m.target.expect(fmt.Sprintf("CLUSTER SETSLOT %d NODE %s", m.slot, idsOf(m.nodes)[1]), "OK")
		for _, id := range identities {
			m.want(m.target, proLeft(0), "CL.CHECK", id, "api", "1")
		}
	})
}

// TestIdentityStaysWithAnyKey: the source serves an identity that has any one key there, and adds the
// others. An identity without a key begins at the target, also in a transaction.
func TestIdentityStaysWithAnyKey(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar")
		m.want(m.source, "3", "CL.RESET", "bar")
		m.want(m.source, proLeft(9), "CL.CHECK", "bar", "api", "1")
		m.want(m.source, "1", "CL.UNASSIGN", "bar", "PLAN")
		m.want(m.source, "2", "DEL", "cl:{bar}:api:bucket:1/1h", "cl:{bar}:api:window:w/1d")
		m.want(m.source, `[0 0 -1 [["api" "bucket" * 5 4 * 100 99 * 100 98 *`, "CL.CHECK", "bar", "api", "1")
		m.want(m.source, "OK", "CL.ASSIGN", "bar", "BLOCK")
		m.wantKeys(5, 0) // with the time of the reset

		m.want(m.source, m.ask, "CL.ASSIGN", "{bar}new", "PLAN", "pro")
		m.wantAsking("OK", "MULTI")
		m.want(m.target, "QUEUED", "CL.ASSIGN", "{bar}new", "PLAN", "pro")
		m.want(m.target, "QUEUED", "CL.CHECK", "{bar}new", "api", "1")
		m.want(m.target, "[OK "+proLeft(9)+"]", "EXEC")
		m.wantKeys(5, 4)

		m.want(m.source, "OK", "MULTI")
		m.want(m.source, "QUEUED", "CL.CHECK", "bar", "api", "1")
		m.want(m.source, m.ask, "CL.CHECK", "{bar}new", "api", "1")
	})
}

// TestIdentityRefusedInPart: an identity stays whole at the source if the target refuses one of its
// keys, and the target keeps no copy that could undo a later change.
func TestIdentityRefusedInPart(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar", "{bar}2")
		other := string(policy.AppendPrefix(nil, []byte("{bar}2")))
		m.target.expect("ACL SETUSER mover on >secret +@all ~cl:{bar} ~cl:{bar}:api:log:* ~"+other[:len("cl:{abc}")]+"*", "OK")
		words := m.migrate("bar", "", "AUTH2", "mover", "secret", "KEYS", "cl:{bar}", other)
		words[3] = ""
		m.want(m.source, "-ERR Target instance replied with error: NOPERM *", words...)
		m.wantKeys(4, 4)
		m.want(m.source, proLeft(8), "CL.CHECK", "bar", "api", "1")
		m.want(m.source, m.ask, "CL.CHECK", "{bar}2", "api", "1")
		m.wantAsking(proLeft(8), "CL.CHECK", "{bar}2", "api", "1")

		m.want(m.source, "1", "CL.UNASSIGN", "bar", "PLAN")
		m.want(m.source, "OK", m.migrate("bar", ":api:log:l/1d")...)
		m.wantAsking(`[0 0 -1 [["api" "bucket" * 5 2 * 100 97 * 100 97 *`, "CL.CHECK", "bar", "api", "1")
	})
}

// TestIdentityCopied: COPY takes all keys too. The source goes on, and a later move replaces the copy.
func TestIdentityCopied(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar")
		m.want(m.source, "OK", m.migrate("bar", ":api:log:l/1d", "COPY")...)
		m.wantKeys(4, 4)
		m.want(m.source, proLeft(8), "CL.CHECK", "bar", "api", "1")
		m.want(m.source, "OK", m.migrate("bar", "")...)
		m.wantKeys(0, 4)
		m.wantAsking(proLeft(7), "CL.CHECK", "bar", "api", "1")
	})
}

// TestIdentityLeavesReplicasAtOnce: a replica that takes over has all keys of an identity or none.
func TestIdentityLeavesReplicasAtOnce(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, func(c *Config) { c.ReplPingReplicaPeriodSeconds = 1000 }, "bar")
		replica := newFakeReplica(t, m.nodes[0])
		replica.attach()
		m.want(m.source, "OK", m.migrate("bar", "")...)
		var stream string
		for strings.Count(stream, "[DEL ") < 4 {
			stream += replica.next()
		}
		if !fits("*[MULTI][DEL *", stream) || strings.Contains(stream, "[EXEC]") {
			t.Error(stream)
		}
	})
}

// TestIdentityOnItsWay: while its keys are being sent, commands and scripts on an identity wait as
// they do for a key, and only then are told to try again. Other identities of the slot go on.
func TestIdentityOnItsWay(t *testing.T) {
	parallel(t)
	const leastWait = 400 * time.Millisecond // of 500, by a clock that a loop reads once in a pass
	for name, words := range map[string][]string{
		"command": {"CL.CHECK", "bar", "api", "1"},
		"script":  {"EVAL", checkScript, "1", "bar"},
	} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			inFakeTime(t, func(t *testing.T) {
				m := startSlotMove(t, nil, "bar", "{bar}2")
				mover, began := dial(t, m.nodes[0]), time.Now()
				m.target.expect("CLIENT PAUSE 60000 WRITE", "OK")
				mover.send(encode(m.migrate("bar", ":api:log:l/1d")...))
				eventually(t, "the identity is on its way", func() bool {
					moves, _ := m.nodes[0].migrator.InTransit([][]byte{[]byte("cl:{bar}")}, 0)
					return moves
				})
				m.want(m.source, "-"+cluster.ErrTryAgain, words...)
				if waited := time.Since(began); waited < leastWait {
					t.Errorf("it was told to try again after %v", waited)
				}
				m.want(m.source, "-"+cluster.ErrTryAgain, "CL.ASSIGN", "bar", "BLOCK")
				m.want(m.source, proLeft(8), "CL.CHECK", "{bar}2", "api", "1")
				m.target.expect("CLIENT UNPAUSE", "OK")
				mover.expectReplies("MIGRATE", "OK")
				m.want(m.source, m.ask, words...)
				m.wantAsking(proLeft(8), words...)
			})
		})
	}
}
