package storage

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/resp"
)

// This file adds aof-slack-percent to the crash model: limits that are large enough to have slack, and
// callers of a policy who change plans and make reservations.

// The count of the plan pro is filled in.
const modelPolicies = `
api         month   300/month
api         recent  300/2m sliding
api:basic   month   1000/month
api:basic   recent  1000/2m sliding
api:pro     month   %[1]d/month
api:pro     recent  %[1]d/2m sliding
api:max     month   unlimited/month
api:max     recent  unlimited/2m sliding
api:paused  month   0/month
`

// callerCounters has the suffix of each counter of modelPolicies, and a rule that reads its usage.
var callerCounters = map[string]string{":api:month:w/month": "unlimited/month", ":api:recent:s/2m": "unlimited/2m sliding"}

// A largeKey is a counter whose calls give their limit.
type largeKey struct {
	name, period string
	mayLose      float64 // tokens
}

type modelCaller struct {
	id string
	// mayExceed says that the caller has used a higher count that can end without a command. A crash may
	// then forget more than the share, but only of usage beyond the count.
	mayExceed bool
	isExact   bool // nothing has been skipped since its counters were last written for certain

	trialEndNanos int64 // of its latest temporary assignment
}

type slackModel struct {
	percent   float64
	largeKeys []*largeKey
	callers   []*modelCaller
	policies  *policycmd.Service
	file      string
	tickets   int
	forgotten int64 // tokens, in all crashes
}

func (m *crashModel) Who() (user, address string) { return "default", "the model" }

func (m *crashModel) startSlack() {
	for _, period := range []string{"month", "15m window", "2s window", "2m sliding", "2s sliding"} {
		m.largeKeys = append(m.largeKeys, &largeKey{name: "large " + period, period: period})
	}
	m.callers = []*modelCaller{{id: "a"}, {id: "b"}, {id: "c"}}
	m.file = filepath.Join(m.t.TempDir(), "policies.conf")
	m.writePolicies()
	m.startPolicies()
	m.setSlack(10)
}

func (m *crashModel) writePolicies() {
	m.must(os.WriteFile(m.file, fmt.Appendf(nil, modelPolicies, pick(m, 2000, 50_000)), 0o600))
}

func (m *crashModel) startPolicies() {
	var err error
	m.policies, err = policycmd.New(m.file, m.Shards, m.Log, m.Shards.At(0).Engine().Now)
	m.must(err)
	m.policies.Changed = m.CountsChanged
}

func pick[T any](m *crashModel, all ...T) T { return all[m.random.IntN(len(all))] }

func (m *crashModel) setSlack(percent float64) {
	if percent < m.percent {
		m.promiseSlack()
	}
	m.percent, m.Config().AOFSlackPercent = percent, percent
	m.Shards.SetSlack(percent)
}

func (m *crashModel) promiseSlack() {
	for _, k := range m.largeKeys {
		k.mayLose = 0
	}
	for _, c := range m.callers {
		c.isExact = true
	}
}

func (m *crashModel) stepSlack() {
	switch n := m.random.IntN(100); {
	case n < 1:
		m.setSlack(pick(m, 0, 0.1, 2.5, 10, 10))
	case n < 35:
		m.callLargeKey(pick(m, m.largeKeys...))
	case n < 47:
		m.assign(pick(m, m.callers...))
	default:
		m.callPolicy(pick(m, m.callers...))
	}
}

func (m *crashModel) limitOf(rule string) gcra.Limit {
	parsed, err := notation.ParseInPolicy(rule)
	m.must(err)
	limit := parsed.Limit()
	limit.SolePeriod = true
	return limit
}

// used returns the usage of a counter, which the rule must be able to read in full.
func (m *crashModel) used(shards *shard.Set, name, rule string) int64 {
	key, limit := shards.Key(0, []byte(name)), m.limitOf(rule)
	s, _, err := shards.EngineOf(key).Standing(&key, &limit)
	m.must(err)
	return s.Limit - s.Remaining
}

func (m *crashModel) callLargeKey(k *largeKey) {
	count, quantity := pick(m, "100", "700", "1100", "5000", "unlimited"), pick[int64](m, 1, 1, 2, 3, 7, 40, 130, -5)
	key, limit := m.Shards.Key(0, []byte(k.name)), m.limitOf(count+"/"+k.period)
	e, base := m.Shards.EngineOf(key), limit.Count
	if count == "unlimited" {
		base = m.used(m.Shards, k.name, "unlimited/"+k.period)
	}
	before := e.ChangeCount()
	var d gcra.Decision
	switch m.random.IntN(4) {
	case 0:
		m.must(e.DebitLate(&key, &limit, quantity, m.random.Int64N(int64(20*time.Second)), &d))
	case 1:
		_, err := e.ThrottleAll([]engine.Request{{Key: key, Limit: limit, Quantity: quantity}})
		m.must(err)
	default:
		m.must(e.Throttle(&key, &limit, quantity, &d))
	}
	if share := float64(base) * m.percent / 100; e.ChangeCount() == before {
		return
	} else if quantity < 0 || float64(quantity) > share {
		k.mayLose = 0
	} else {
		k.mayLose = max(k.mayLose, share)
	}
}

// run runs a command of policies, which must succeed.
func (m *crashModel) run(policies *policycmd.Service, shards *shard.Set, format string, args ...any) respclient.Reply {
	words := bytes.Fields(fmt.Appendf(nil, format, args...))
	verb := map[string]policycmd.Verb{"RESERVE": policycmd.Reserve, "SETTLE": policycmd.Settle}[string(words[0])]
	call := policycmd.Call{Key: shards.Key(0, words[max(1, verb)]), Args: words, Client: m}
	out := resp.Writer{Version: 2}
	if verb != 0 {
		m.must(policies.Triples(verb, call, &out))
	} else {
		m.must(map[string]func(policycmd.Call, *resp.Writer) error{
			"CHECK": policies.Check, "CHARGE": policies.Charge, "ASSIGN": policies.Assign, "UNASSIGN": policies.Unassign,
		}[string(words[0])](call, &out))
	}
	reply, err := respclient.Read(bufio.NewReader(bytes.NewReader(out.Buf)))
	m.must(err)
	return reply
}

// changes runs a command of policies, and reports whether it has changed any key.
func (m *crashModel) changes(c *modelCaller, format string, args ...any) bool {
	e := m.Shards.EngineOf(m.Shards.Key(0, []byte(c.id)))
	before := e.ChangeCount()
	m.run(m.policies, m.Shards, format, args...)
	return e.ChangeCount() != before
}

func (m *crashModel) assign(c *modelCaller) {
	command := pick(m, "ASSIGN %s PLAN pro", "ASSIGN %s PLAN pro", "ASSIGN %s PLAN basic", "ASSIGN %s PLAN max",
		"ASSIGN %s PLAN paused", "ASSIGN %s PLAN pro EX 2", "ASSIGN %s PLAN max EX 1", "ASSIGN %s LIMIT api month 60/month",
		"ASSIGN %s LIMIT api month 90000/month EX 1", "UNASSIGN %s LIMIT api month", "UNASSIGN %s PLAN", "UNASSIGN %s ALL")
	if m.changes(c, command, c.id) {
		c.isExact = true
	}
	if strings.Contains(command, " EX ") {
		c.trialEndNanos = m.Clock.Now() + int64(2*time.Second)
	}
}

func (m *crashModel) callPolicy(c *modelCaller) {
	policy, quantity := pick(m, "api", "api", "api", "api:pro", "api:basic"), pick(m, 1, 1, 2, 5, 20, 60)
	switch m.random.IntN(12) {
	case 0:
		m.tickets++
		reply := m.run(m.policies, m.Shards, "RESERVE %d 60000 %s %s %d", m.tickets, c.id, policy, quantity)
		c.isExact = c.isExact || reply.Elements[0].Text == "0"
		return
	case 1: // of an open ticket, of a settled one or of an unknown one
		m.run(m.policies, m.Shards, "SETTLE %d 60000 0 %s %s %d", m.tickets, c.id, policy, quantity)
		return
	case 2:
		m.run(m.policies, m.Shards, "CHARGE %s %s %d", c.id, policy, -quantity)
		return
	}
	if c.isExact {
		c.mayExceed = false
	}
	if m.changes(c, pick(m, "CHECK", "CHECK", "CHARGE")+" %s %s %d", c.id, policy, quantity) && m.percent > 0 {
		c.isExact, c.mayExceed = false, c.mayExceed || policy != "api" || m.Clock.Now() <= c.trialEndNanos
	}
}

// editPolicies changes a count in the file, and lets the rewrite run that this calls for.
func (m *crashModel) editPolicies() {
	before := m.policies.Digest()
	m.writePolicies()
	m.must(m.policies.Reload())
	if isDue := m.isSlackRewriteDue(m.AOF(), m.Clock.Now()); isDue != (m.Shards.HasSlack() && m.policies.Digest() != before) {
		m.t.Fatalf("after an edit, a rewrite is due: %v", isDue)
	} else if isDue {
		m.must(m.RewriteLog(m.AOF()))
		m.rewrites.Wait()
		m.afterRewrite()
		m.promiseSlack()
	}
}

// compareSlack checks what a crash has left of the large keys, the callers and the tickets.
func (m *crashModel) compareSlack(old *shard.Set) {
	for _, k := range m.largeKeys {
		rule := "unlimited/" + k.period
		lost := m.used(old, k.name, rule) - m.used(m.Shards, k.name, rule)
		isShortLived := strings.HasPrefix(k.period, "2s") && m.minTTL >= 2*time.Second
		if lost < 0 || float64(lost) > k.mayLose && !isShortLived {
			m.t.Fatalf("%s has lost %d tokens, and may lose %v", k.name, lost, k.mayLose)
		}
	}
	oldPolicies := m.policies
	m.startPolicies()
	for _, c := range m.callers {
		for _, policy := range []string{"api", "api:basic"} {
			was := m.run(oldPolicies, old, "CHECK %s %s 0", c.id, policy).Elements[3].Elements
			is := m.run(m.policies, m.Shards, "CHECK %s %s 0", c.id, policy).Elements[3].Elements
			for i := range was {
				m.compareLimit(old, c, was[i].Elements, is[i].Elements)
			}
		}
	}
	for _, i := range old.All() {
		enginetest.Each(old.At(i).Engine(), 0, func(name []byte, was engine.Value) {
			key := m.Shards.Key(0, name)
			is, _ := m.Shards.EngineOf(key).PeekValue(key)
			if bytes.HasPrefix(name, []byte("cl:")) && !bytes.Contains(name, []byte(":api:")) && !reflect.DeepEqual(was, is) {
				m.t.Fatalf("the assignments or ticket %q was %v and is %v", name, was, is)
			}
		})
	}
}

// compareLimit takes one limit of the replies to CL.CHECK before and after a crash.
func (m *crashModel) compareLimit(old *shard.Set, c *modelCaller, was, is []respclient.Reply) {
	const name, rule, count, remaining = 1, 2, 6, 7
	number := func(r respclient.Reply) int64 { n, _ := r.Integer(); return n }
	for suffix, reads := range callerCounters {
		if !strings.HasPrefix(suffix, ":api:"+was[name].Text+":") {
			continue
		}
		used := m.used(old, "cl:{"+c.id+"}"+suffix, reads)
		lost, base := used-m.used(m.Shards, "cl:{"+c.id+"}"+suffix, reads), number(was[count])
		regained := number(is[remaining]) - number(was[remaining])
		m.forgotten += lost
		if strings.HasPrefix(was[rule].Text, "unlimited") {
			base, regained = max(used, 300), 0
		}
		share := float64(base) * m.percent / 100
		if c.isExact {
			share = 0
		}
		if lost < 0 || float64(regained) > share || float64(lost) > share && (c.isExact || !c.mayExceed) {
			m.t.Fatalf("%+v has lost %d of %d tokens and regained %d under %s, with a slack of %v%%",
				c, lost, used, regained, was[rule].Text, m.percent)
		}
	}
}
