package memledger

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// Options describe a ledger's callers.
type Options struct {
	Seed      uint64
	Prefix    string    // of all keys; a cluster needs a hash tag
	NameBytes int       // padding in each name, with which fewer keys fill a server
	Now       time.Time // the server's time
}

// A Ledger makes calls on one connection at a time, and remembers those that were acknowledged.
type Ledger struct {
	Acknowledged, Limited, Refused int // calls of long limits so far

	t        testing.TB
	options  Options
	conn     *respclient.Conn
	random   *rand.Rand
	padding  string
	dump     string // a value for RESTORE
	names    uint32 // how many were made up
	accounts []account
	tickets  []ticket
}

// An account is one caller of one kind. It is small, since there can be tens of millions.
type account struct {
	name  uint32
	kind  uint8
	calls int8 // that count now
}

// New returns an empty ledger for a master that has room.
func New(t testing.TB, conn *respclient.Conn, o Options) *Ledger {
	l := &Ledger{t: t, options: o, conn: conn, random: rand.New(rand.NewPCG(o.Seed, 0)), padding: strings.Repeat("x", o.NameBytes)}
	l.dump = l.mustExchange([]request{{commands: "SET $key 1; DUMP $key; DEL $key"}})[0][1].Text
	return l
}

// Use makes the ledger go on with another connection, as after a restart or a failover.
func (l *Ledger) Use(conn *respclient.Conn) { l.conn = conn }

// Open makes the first call of so many new callers of each kind, and returns how many were acknowledged.
func (l *Ledger) Open(each int) int {
	before := l.Acknowledged
	for range each {
		var added []int
		for kind := range kinds {
			added = append(added, l.add(kind))
		}
		l.mustCall(added)
	}
	return l.Acknowledged - before
}

func (l *Ledger) add(kind int) (index int) {
	l.names++
	l.accounts = append(l.accounts, account{name: l.names, kind: uint8(kind)})
	return len(l.accounts) - 1
}

// Call makes calls of random earlier callers, and settles or repeats some reservations. Each caller
// calls several times, so that values grow and limits are used up.
func (l *Ledger) Call(callers int) {
	var chosen []int
	for i := 0; i < callers && len(l.accounts) > 0; i++ {
		chosen = append(chosen, l.random.IntN(1+l.random.IntN(len(l.accounts)))) // early ones are of all kinds
	}
	slices.Sort(chosen)
	for batch := range slices.Chunk(slices.Compact(chosen), l.batchSize()) {
		for range 1 + l.random.IntN(mostCalls+1) {
			l.mustCall(batch)
		}
	}
	l.settle(callers / 4)
}

// FloodLong makes up callers of one random kind until a whole batch of them is refused.
func (l *Ledger) FloodLong(mostCallers int) {
	l.t.Helper()
	kind := l.random.IntN(len(kinds))
	for kinds[kind].has(alwaysFits) || kinds[kind].lifetime == forever || l.isTooLate(&kinds[kind]) {
		kind = l.random.IntN(len(kinds))
	}
	l.fill(mostCallers, kind)
}

// Fill is FloodLong with the most common monthly budgets.
func (l *Ledger) Fill(mostCallers int) {
	l.t.Helper()
	l.fill(mostCallers, l.budgets()...)
}

// budgets returns the kinds of Fill. A policy stores only a hash of a long name, which would fill nothing.
func (l *Ledger) budgets() []int {
	if l.options.NameBytes > 256 {
		return []int{0}
	}
	return []int{0, 1}
}

func (l *Ledger) fill(mostCallers int, kindsOfFlood ...int) {
	l.t.Helper()
	for sent := 0; sent < mostCallers; sent += l.batchSize() {
		before := l.Acknowledged
		if l.mustCall(l.addBatch(kindsOfFlood)); l.Acknowledged == before {
			return
		}
	}
	l.t.Fatalf("%d new callers of kind %s were not enough to get OOM", mostCallers, kinds[kindsOfFlood[0]].name)
}

// AddBudgets makes up at least so many callers with monthly budgets, whether they fit or not.
func (l *Ledger) AddBudgets(callers int) {
	for sent := 0; sent < callers; sent += l.batchSize() {
		l.mustCall(l.addBatch(l.budgets()))
	}
}

func (l *Ledger) addBatch(kindsOfFlood []int) (added []int) {
	for i := range l.batchSize() {
		added = append(added, l.add(kindsOfFlood[i%len(kindsOfFlood)]))
	}
	return added
}

// FloodShort makes up at least so many callers of limits of an hour or less, and of a shadow limit.
func (l *Ledger) FloodShort(callers int) {
	l.t.Helper()
	for sent := 0; sent < callers; sent += l.batchSize() {
		if err := l.callShort(); err != nil {
			l.t.Fatal(err)
		}
	}
}

// FloodUntilCut makes up short and long callers until the connection breaks. It calls started after the first batches.
func (l *Ledger) FloodUntilCut(started func()) {
	for round := 0; l.callShort() == nil; round++ {
		before := len(l.accounts)
		if l.call(l.addBatch([]int{0, 1, l.random.IntN(len(kinds))})) != nil {
			l.accounts = l.accounts[:before] // nobody knows which of them have counted
			return
		}
		if round == 0 {
			started()
		}
	}
}

// callShort returns an error if the connection breaks.
func (l *Ledger) callShort() error {
	requests := make([]request, l.batchSize())
	for i := range requests {
		l.names++
		requests[i] = request{account: account{name: l.names}, commands: shortCalls[l.random.IntN(len(shortCalls))]}
	}
	replies, err := l.exchange(requests)
	for i, all := range replies {
		if err := firstError(all); err != nil {
			l.t.Fatalf("a short limit, %s: %v", requests[i].commands, err)
		}
	}
	return err
}

func (l *Ledger) mustCall(indexes []int) {
	if err := l.call(indexes); err != nil {
		l.t.Fatal(err)
	}
}

// call makes one call for each of some different accounts. It returns an error if the connection breaks.
func (l *Ledger) call(indexes []int) error {
	var requests []request
	for _, index := range indexes {
		a := l.accounts[index]
		k := &kinds[a.kind]
		r := request{account: a, index: index, commands: k.call, change: 1}
		switch {
		case a.calls == 0 && l.isTooLate(k), a.calls > 0 && k.has(once), a.calls >= mostCalls && !k.has(limits):
			continue
		case a.calls == 0 && k.first != "":
			r.commands = k.first
		case a.calls > 1 && k.has(refunds) && l.random.IntN(5) == 0:
			r.change = -1
		case k.has(reserves):
			r.ticket = l.newTicket(index)
		}
		requests = append(requests, r)
	}
	replies, err := l.exchange(requests)
	for i, all := range replies {
		l.book(requests[i], all)
	}
	return err
}

func (l *Ledger) isTooLate(k *kind) bool {
	return k.has(needsAnHour) && monthEnd(l.options.Now).Sub(l.options.Now) < 2*time.Hour
}

// book judges the replies to a call, and notes the call if it was acknowledged.
func (l *Ledger) book(r request, replies []respclient.Reply) {
	k, decisive := &kinds[r.kind], replies[0]
	if k.has(lastDecides) {
		decisive = replies[len(replies)-1]
	}
	fail := func(what string) {
		l.t.Fatalf("%s: caller %d of kind %s, after %d calls, got %v for %s", what, r.name, k.name, r.calls, replies, r.commands)
	}
	isOver := r.calls+r.change > mostCalls
	needsMemory := r.calls == 0 || k.has(grows) && r.change > 0
	switch err := firstError(replies); {
	case decisive.Kind == '-' && strings.Contains(err.Error(), "OOM"):
		if isOver || !needsMemory || k.has(alwaysFits) {
			fail("a call that must be decided was refused")
		}
		l.Refused++
	case err != nil:
		fail("a call has failed, or ended half done")
	case k.has(limits) && isOver != (decisive.Elements[0].Text != "0"):
		fail("a wrong decision")
	case isOver:
		l.Limited++
	case k.has(bans) && number(decisive.Elements[3].Elements[0].Elements[11]) <= hourMillis:
		l.Refused++ // there was no room for a long ban
	case k.has(once) && (decisive.IsNull() || decisive.Text == "0"):
		// The key was evicted while it was still short.
	default:
		l.Acknowledged++
		l.accounts[r.index].calls += r.change
		if k.has(reserves) {
			l.tickets = append(l.tickets, r.ticket)
		}
	}
}

// Verify fails the test unless each usage is the sum of its acknowledged calls.
func (l *Ledger) Verify() {
	l.t.Helper()
	l.VerifyAt(l.conn)
}

// VerifyAt is Verify for another server, such as a replica that has caught up.
func (l *Ledger) VerifyAt(conn *respclient.Conn) {
	l.t.Helper()
	defer l.Use(l.conn)
	l.Use(conn)
	wrongByKind := map[string]int{}
	for accounts := range slices.Chunk(l.accounts, l.batchSize()) {
		var requests []request
		for _, a := range accounts {
			requests = append(requests, request{account: a, commands: kinds[a.kind].read})
			if strings.Contains(kinds[a.kind].call, "$witness") {
				requests = append(requests, request{account: a, commands: witnessExists})
			}
		}
		for i, replies := range l.mustExchange(requests) {
			r, name := requests[i], kinds[requests[i].kind].name
			if firstError(replies) == nil && !slices.ContainsFunc(replies, r.isContradictedBy) {
				continue
			}
			if wrongByKind[name]++; wrongByKind[name] == 1 {
				l.t.Errorf("caller %d of kind %s has made %d calls of %d tokens, but %s gets %v", r.name, name, r.calls, cost, r.commands, replies)
			}
		}
	}
	if len(wrongByKind) > 0 {
		l.t.Fatalf("wrong among %d callers, by kind: %v", len(l.accounts), wrongByKind)
	}
}

// witnessExists asks for the short key that the account's next acknowledged call will write.
const witnessExists = "EXISTS $witness"

func (r request) isContradictedBy(reply respclient.Reply) bool {
	tokens := kinds[r.kind].tokens
	switch {
	case r.commands == witnessExists:
		return number(reply) != 0
	case tokens == nil:
		return number(reply) != min(1, int(r.calls))
	}
	// A bucket has regained a part of one call's tokens.
	shown, want := tokens(reply), cost*int(r.calls)
	return shown < 0 || shown > want || shown <= want-cost
}

// SkipTo tells the ledger that the server's time has moved on, by more than two days.
func (l *Ledger) SkipTo(now time.Time) {
	ended := aDay
	if !monthEnd(now).Equal(monthEnd(l.options.Now)) {
		ended = aMonth
	}
	for i, a := range l.accounts {
		if kinds[a.kind].lifetime <= ended {
			l.accounts[i].calls = 0
		}
	}
	l.tickets = slices.DeleteFunc(l.tickets, func(t ticket) bool { return t.ends.Before(now) })
	l.options.Now = now
}

func monthEnd(t time.Time) time.Time {
	year, month, _ := t.UTC().Date()
	return time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
}
