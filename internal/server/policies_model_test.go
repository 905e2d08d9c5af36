package server

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The model counts whole tokens in whole seconds, so its rules are windows of a minute and buckets
// that gain one token in ten seconds. Package policycmd has the model for changes of rate and period.
type modelLimit struct {
	name         string
	count, every int64 // every is the seconds per token of a bucket, and 0 for a window
	ban          int64
	shadow       bool
}

func (l modelLimit) rule() string {
	if l.every == 0 {
		return fmt.Sprintf("%d/1m window", l.count)
	}
	return fmt.Sprintf("1/%ds burst %d", l.every, l.count)
}

// modelPlans has the lines of the file, by policy or policy:plan.
var modelPlans = map[string][]modelLimit{
	"api":        {{name: "trial", count: 2, shadow: true}, {name: "rate", count: 3, every: 10}, {name: "quota", count: 6}},
	"api:pro":    {{name: "rate", count: 6, every: 10}, {name: "quota", count: 12}},
	"api:team":   {{name: "quota", count: 9}},
	"login":      {{name: "tries", count: 3, ban: 25}},
	"login:team": {{name: "tries", count: 5, ban: 15}},
}

type modelAssignment struct {
	plan  string
	limit modelLimit
	end   int64
}

// A modelIdentity is what the server should know of one identity.
type modelIdentity struct {
	lasting, temporary map[string]modelAssignment // by PLAN, BLOCK, EXEMPT or "LIMIT policy limit"
	used               map[string]int64           // tokens of a window, or the second at which a bucket is full
	bans               map[string]int64
}

func (m *modelIdentity) assigned(subject string, now int64) (modelAssignment, bool) {
	if a := m.temporary[subject]; a.end > now {
		return a, true
	}
	a, found := m.lasting[subject]
	return a, found
}

func (m *modelIdentity) limits(policy, calledPlan string, now int64) []modelLimit {
	plan := modelPlans[policy+":"+calledPlan]
	if a, found := m.assigned("PLAN", now); found && modelPlans[policy+":"+a.plan] != nil {
		plan = modelPlans[policy+":"+a.plan]
	}
	limits := slices.Clone(modelPlans[policy])
	for i := range limits {
		l := &limits[i]
		if j := slices.IndexFunc(plan, func(own modelLimit) bool { return own.name == l.name }); j >= 0 {
			*l = plan[j]
		}
		if a, found := m.assigned("LIMIT "+policy+" "+l.name, now); found {
			l.count, l.every = a.limit.count, a.limit.every
		}
	}
	return limits
}

// charge takes tokens or gives them back, and returns how many are left, which may be below 0.
func (m *modelIdentity) charge(policy string, l modelLimit, tokens, now int64) (left int64) {
	if l.every == 0 {
		key := fmt.Sprint(policy, " ", l.name, " minute ", now/60)
		m.used[key] = max(0, m.used[key]+tokens)
		return l.count - m.used[key]
	}
	key := fmt.Sprint(policy, " ", l.name, " every ", l.every)
	m.used[key] = max(now, max(now, m.used[key])+tokens*l.every)
	return l.count - (m.used[key]-now+l.every-1)/l.every
}

// call returns a pattern for the reply to CL.CHECK, or to CL.CHARGE.
func (m *modelIdentity) call(isCharge bool, words []string, quantity, now int64) string {
	_, blocked := m.assigned("BLOCK", now)
	if _, exempt := m.assigned("EXEMPT", now); exempt && !blocked {
		return "[0 -1 -1 []]"
	}
	type applied struct {
		modelLimit
		policy  string
		limited bool
	}
	var all []applied
	status := 0
	for _, word := range words {
		policy, plan, _ := strings.Cut(word, ":")
		if blocked || m.bans[policy] > now {
			status = 2
		}
		for _, l := range m.limits(policy, plan, now) {
			a := applied{l, policy, m.charge(policy, l, 0, now) < max(1, quantity)}
			if isCharge {
				a.limited = m.charge(policy, l, quantity, now) < 0
			}
			if all = append(all, a); a.limited && !l.shadow {
				status = max(status, 1)
			}
		}
	}
	var replies []string
	for _, a := range all {
		switch {
		case isCharge:
		case status == 0 && (!a.limited || a.every == 0): // a shadow window counts all that passes
			m.charge(a.policy, a.modelLimit, quantity, now)
		case status == 1 && a.limited && a.ban > 0 && quantity > 0:
			m.bans[a.policy] = now + a.ban
		}
		replies = append(replies, fmt.Sprintf(`[%q %q %q "local" %d %d %d %d *]`, a.policy, a.name, a.rule(),
			count(a.shadow), count(a.limited), a.count, max(0, m.charge(a.policy, a.modelLimit, 0, now))))
	}
	return fmt.Sprintf("[%d * [%s]]", status, strings.Join(replies, " "))
}

// cutBursts leaves each bucket with at most its burst used, if that is lower than before a change of assignments. What it had
// before returns with a larger burst.
func (m *modelIdentity) cutBursts(before map[string][]modelLimit, now int64) {
	for policy, was := range before {
		for i, l := range m.limits(policy, "", now) {
			if l.every == 0 || l == was[i] {
				continue
			}
			key := fmt.Sprint(policy, " ", l.name, " every ", l.every)
			uncut := func(fullAt int64) int64 { return (max(0, fullAt-now) + l.every - 1) / l.every }
			if was[i].every > 0 && l.count < was[i].count && uncut(m.used[key]) > l.count {
				m.used["uncut "+key], m.used[key] = max(m.used["uncut "+key], now+uncut(m.used[key])*l.every), 0
			}
			tokens := uncut(m.used["uncut "+key])
			if m.used[key] = max(m.used[key], now+min(tokens, l.count)*l.every); tokens <= l.count {
				delete(m.used, "uncut "+key)
			}
		}
	}
}

// hasLostBurst forgets the temporary assignments that have ended, and reports whether such an end has lowered a burst below
// what was used, or has changed one that was cut.
func (m *modelIdentity) hasLostBurst(now int64) (lost bool) {
	for _, a := range m.temporary {
		for _, policy := range []string{"api", "login"} {
			was := m.limits(policy, "", a.end-1)
			for i, l := range m.limits(policy, "", a.end) {
				hasLowered := a.end <= now && l.every > 0 && l.count < was[i].count
				key := fmt.Sprint(policy, " ", l.name, " every ", l.every)
				lost = lost || hasLowered && m.used[key] > a.end+l.count*l.every || a.end <= now && m.used["uncut "+key] > a.end
			}
		}
	}
	maps.DeleteFunc(m.temporary, func(_ string, a modelAssignment) bool { return a.end <= now })
	return lost
}

// step draws a command, applies it to the model, and returns its words after the id, and its reply.
func (m *modelIdentity) step(random *rand.Rand, now int64) (name string, words []string, reply string) {
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	subject := pick("PLAN", "PLAN", "PLAN", "BLOCK", "EXEMPT", "LIMIT api rate", "LIMIT api quota", "LIMIT login tries")
	policy := pick("api", "api", "api:pro", "api:team", "login", "login:pro", "login:team")
	defer m.cutBursts(map[string][]modelLimit{"api": m.limits("api", "", now), "login": m.limits("login", "", now)}, now)
	switch roll := random.IntN(100); {
	case m.hasLostBurst(now), roll >= 98: // package policycmd tests the cut at such an end
		clear(m.used)
		clear(m.bans)
		return "CL.RESET", nil, "*"
	case roll < 12:
		a := modelAssignment{plan: pick("pro", "team"), limit: modelLimit{count: 2 + random.Int64N(9), every: random.Int64N(2) * 10}}
		if words = strings.Fields(subject); subject == "PLAN" {
			words = append(words, a.plan)
		} else if len(words) > 1 {
			words = append(words, a.limit.rule())
		}
		if random.IntN(3) == 0 && (len(words) > 1 || random.IntN(4) == 0) {
			m.lasting[subject] = a
			return "CL.ASSIGN", words, "OK"
		}
		a.end = now + random.Int64N(20) - 2
		m.temporary[subject] = a
		return "CL.ASSIGN", append(words, "EXAT", fmt.Sprint(a.end)), "OK"
	case roll < 20:
		_, found := m.assigned(subject, now)
		delete(m.lasting, subject)
		delete(m.temporary, subject)
		return "CL.UNASSIGN", strings.Fields(subject), fmt.Sprint(count(found))
	case roll < 30:
		name, plan, _ := strings.Cut(policy, ":")
		for _, l := range m.limits(name, plan, now) {
			reply += fmt.Sprintf(`*"name" %q "rule" %q * "used" %d `, l.name, l.rule(), l.count-m.charge(name, l, 0, now))
		}
		return "CL.USAGE", []string{policy}, reply + "*"
	case roll < 38:
		quantity := cmp.Or(random.Int64N(9)-3, 1)
		return "CL.CHARGE", []string{policy, fmt.Sprint(quantity)}, m.call(true, []string{policy}, quantity, now)
	}
	policies, quantity := []string{policy}, random.Int64N(3)
	if strings.HasPrefix(policy, "api") && random.IntN(4) == 0 {
		policies = append(policies, "login")
	}
	for _, policy := range policies {
		words = append(words, policy, fmt.Sprint(quantity))
	}
	return "CL.CHECK", words, m.call(false, policies, quantity, now)
}

// TestPoliciesAgainstModel checks precedence, expiry, bans and usage through changes of plan. Commands
// come in pipelines, transactions and scripts, for identities that try to look like each other's keys.
func TestPoliciesAgainstModel(t *testing.T) {
	parallel(t)
	var file strings.Builder
	for plan, limits := range modelPlans {
		for _, l := range limits {
			fmt.Fprint(&file, "\n", plan, " ", l.name, " ", l.rule())
			if l.shadow {
				file.WriteString(" shadow")
			} else if l.ban > 0 {
				fmt.Fprintf(&file, " ban %ds", l.ban)
			}
		}
	}
	ids := []string{"a", "", "{a}", "a}", "a}:login:ban", "cl:{a}", "\x00\r\n", strings.Repeat("a", 65535), strings.Repeat("a", 65534)}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startFrozenServer(t, manualTime, policyFileWith(t, file.String(), configure))
		c, random, now := dial(t, s), rand.New(rand.NewPCG(43, 1)), manualTime.Unix()
		models := make([]modelIdentity, len(ids))
		for i := range models {
			models[i] = modelIdentity{map[string]modelAssignment{}, map[string]modelAssignment{}, map[string]int64{}, map[string]int64{}}
		}
		statuses := map[string]int{}
		for round := range testenv.Size(150, 1500) {
			now += random.Int64N(4)
			setTime(s, time.Unix(now, 0))
			var requests string
			var calls, wants []string
			for range 16 {
				i := random.IntN(len(ids) - 2*min(1, round%8)) // the long ones are slow to send
				name, words, want := models[i].step(random, now)
				words = append([]string{name, ids[i]}, words...)
				switch random.IntN(6) {
				case 0:
					requests += encode("MULTI") + encode(words...) + encode("EXEC")
					calls, wants, want = append(calls, "MULTI", "queue"), append(wants, "OK", "QUEUED"), "["+want+"]"
				case 1:
					requests += encode(append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words...)...)
				default:
					requests += encode(words...)
				}
				calls, wants = append(calls, fmt.Sprintf("%.20q", words)), append(wants, want)
			}
			c.send(requests)
			for i, want := range wants {
				got := c.reply()
				if !fits(want, got) {
					t.Fatalf("round %d: %s\n got %s\nwant %s", round, calls[i], got, want)
				}
				statuses[got[:min(2, len(got))]]++
			}
		}
		if min(statuses["[0"], statuses["[1"], statuses["[2"]) < 50 {
			t.Errorf("some outcomes hardly occur: %v", statuses)
		}
	})
}
