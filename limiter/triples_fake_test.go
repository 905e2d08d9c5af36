package limiter

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// A ticketStore answers the commands of triples without counting. It allows all but the callers in
// refused and blocked. compat_test/library has the tests in which a real server counts.
type ticketStore struct {
	*fakeStore
	refused, blocked []string
	bySlot           bool // it answers CROSSSLOT, although HELLO has said that it is no cluster
	tickets          []string
	log              []string
}

func newTicketStore(masters ...string) *ticketStore {
	f := &ticketStore{fakeStore: newFakeStore(masters...)}
	f.serve()
	return f
}

// serve ends every outage.
func (f *ticketStore) serve() {
	f.set(func() { f.down, f.intercept = false, f.answerTriples })
	f.resume()
}

func (f *ticketStore) answerTriples(_ string, args []string) string {
	first := map[string]int{"CL.MCHECK": 1, "CL.CHECK": 1, "CL.CHARGE": 1, "CL.RESERVE": 3, "CL.SETTLE": 4}[args[0]]
	if first == 0 {
		f.log = append(f.log, strings.Join(args, " "))
		return ""
	}
	status, decisive, wait, limits := 0, -1, -1, []any{}
	for triple := range slices.Chunk(args[first:], 3) {
		if len(triple) < 3 { // AGO
			break
		}
		if f.bySlot && slot.Of([]byte(triple[0])) != slot.Of([]byte(args[first])) {
			return "-CROSSSLOT Keys in request don't hash to the same slot"
		}
		policy, name, rule, limited := triple[1], "all", "100/1h window", 0
		if strings.Contains(policy, "/") {
			policy, name, rule = "", "", policy
		} else if policy == "streams" {
			rule = "2 concurrent lease 30s"
		}
		ban := 0
		if slices.Contains(f.blocked, triple[0]) {
			status, ban = 2, -1
		} else if slices.Contains(f.refused, triple[0]) && args[0] != "CL.SETTLE" {
			status, decisive, wait, limited = 1, len(limits), 30_000, 1
		}
		limits = append(limits, []any{policy, name, rule, "local", 0, limited, 100, 50 - 50*limited, 30_001*limited - 1, 60_000, 0, ban, len(limits)})
	}
	if status == 0 {
		decisive = 0
	}
	if words := slices.Clone(args); first == 1 {
		f.log = append(f.log, strings.Join(words, " "))
	} else if args[1] != outbox.ProbeTicket {
		if !slices.Contains(f.tickets, args[1]) {
			f.tickets = append(f.tickets, args[1])
		}
		words[1] = string(rune('A' + slices.Index(f.tickets, args[1])))
		f.log = append(f.log, strings.Join(words, " "))
	}
	return respOf(status, decisive, wait, limits)
}

// sent returns the commands that were answered since it was last called. Their tickets are A, B and so on.
func (f *ticketStore) sent() (commands []string) {
	synctest.Wait()
	f.set(func() { commands, f.log = f.log, nil })
	return commands
}

func (f *ticketStore) want(t *testing.T, want ...string) {
	t.Helper()
	if got := f.sent(); !slices.Equal(got, want) {
		t.Errorf("the store has got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// owners lists the statuses of a decision by name, key and source, with a star before the decisive one.
func owners(d Decision) string {
	var all []string
	for i, s := range d.Limits {
		if all = append(all, s.Name+"@"+s.Key+":"+s.Source.String()); i == d.Decisive {
			all[i] = "*" + all[i]
		}
	}
	return strings.Join(all, " ")
}

func wantOwners(t *testing.T, d Decision, want string) {
	t.Helper()
	if got := owners(d); got != want {
		t.Errorf("got %q (Err: %v), want %q", got, d.Err, want)
	}
}

var (
	perUser    = Limit{Name: "calls", Count: 5, Period: hourly.Period}
	orgTokens  = Policy{Name: "tokens", Key: "acme", Cost: 20}
	streamsFor = Policy{Name: "streams"}
)
