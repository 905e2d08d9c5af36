package limiter

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/limiter/internal/testpipe"
)

// A fakeStore is the server's engine behind in-memory connections, so that tests can run on the
// clock of testing/synctest. compat_test/library has the tests with real servers.
type fakeStore struct {
	mu         sync.Mutex
	hasher     keyspace.Hasher
	engine     *engine.Engine
	masters    []string // of a cluster, with equal ranges of slots; nil for a single server
	moved      map[int]string
	stopped    map[string]chan struct{} // closed when the server goes on
	down       bool                     // connections are refused
	gone       string                   // and by this server
	loginError string                   // if set, the reply to each handshake
	latency    time.Duration
	intercept  func(addr string, args []string) (reply string) // "" to execute the command
	commands   []string                                        // those with keys that were received
	dialed     func(addr string)                               // if set, it is told of each connection
	dials      int
	conns      []net.Conn
	dismissed  sync.Map // the conns that have had the closing notice
}

const fakeAddr = "a:1"

func newFakeStore(masters ...string) *fakeStore {
	hasher := keyspace.NewHasher()
	return &fakeStore{
		hasher: hasher, engine: engine.New(hasher), masters: masters,
		moved: map[int]string{}, stopped: map[string]chan struct{}{},
	}
}

// limiter returns a Limiter on the store, and what it logs and observes.
func (f *fakeStore) limiter(t *testing.T, config Config) (*Limiter, *recorder) {
	t.Helper()
	r := &recorder{}
	config.URL, config.Logger, config.Observer = "redis://"+fakeAddr, slog.New(slog.NewTextHandler(r, nil)), r
	l, err := newLimiter(config, f.dial)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.resume()
		l.Close()
		time.Sleep(time.Minute) // a bubble's goroutines must have ended
	})
	return l, r
}

func (f *fakeStore) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// stop has a server read commands without executing them, as under SIGSTOP.
func (f *fakeStore) stop(addr string) { f.set(func() { f.stopped[addr] = make(chan struct{}) }) }

func (f *fakeStore) resume() {
	f.set(func() {
		for addr, resumed := range f.stopped {
			close(resumed)
			delete(f.stopped, addr)
		}
	})
}

// answerAll has every command with a key answered so, or executed again if reply is "".
func (f *fakeStore) answerAll(reply string) {
	f.set(func() { f.intercept = func(string, []string) string { return reply } })
}

func (f *fakeStore) cutConnections() {
	for _, conn := range f.conns {
		conn.Close()
	}
}

// closeAsPlanned ends the connections of a stopped server with the closing notice, and runs none of their commands.
func (f *fakeStore) closeAsPlanned() {
	var conns []net.Conn
	f.set(func() { conns, f.conns = f.conns, nil })
	for _, conn := range conns {
		f.dismissed.Store(conn, true)
		conn.Write([]byte(">1\r\n+closing\r\n"))
		conn.Close()
	}
}

// received returns the commands with keys since it was last called.
func (f *fakeStore) received() (commands []string) {
	f.set(func() { commands, f.commands = f.commands, nil })
	return commands
}

// used returns the tokens that the store has charged to a limit that is not split.
func (f *fakeStore) used(lim Limit) (tokens int64) {
	lim.setDefaults()
	lim.Headroom = 0
	limit := lim.storeRule(whole).InMilliseconds()
	f.set(func() {
		f.engine.Advance(time.Now().UnixNano())
		key := f.key(string(appendKey(nil, "rl:", &lim, whole)))
		standing, _, _ := f.engine.Standing(&key, &limit)
		tokens = standing.Limit - standing.Remaining + standing.Owed
	})
	return tokens
}

func (f *fakeStore) key(text string) engine.Key {
	return engine.Key{Hash: f.hasher.Sum([]byte(text)), Bytes: []byte(text)}
}

func (f *fakeStore) masterOf(key string) string {
	s := slot.Of([]byte(key))
	if addr, ok := f.moved[s]; ok {
		return addr
	}
	return f.masters[s*len(f.masters)/slot.Count]
}

// limitAt returns a limit with a Key whose slot is on this master.
func (f *fakeStore) limitAt(addr string, lim Limit) Limit {
	for i := 0; ; i++ {
		if lim.Key = fmt.Sprint("user", i); f.masterOf("{"+lim.Key+"}") == addr {
			return lim
		}
	}
}

func (f *fakeStore) dial(addr string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down || addr == f.gone {
		return nil, errors.New("connection refused")
	}
	client, server := testpipe.New(1 << 20)
	f.dials++
	if f.dialed != nil {
		f.dialed(addr)
	}
	f.conns = append(f.conns, server)
	type command struct {
		args []string
		due  time.Time
	}
	queue := make(chan command, 1<<14)
	go func() {
		defer close(queue)
		for in := bufio.NewReader(server); ; {
			request, err := respclient.Read(in)
			if err != nil {
				return
			}
			var c command
			f.set(func() { c.due = time.Now().Add(f.latency) })
			for _, element := range request.Elements {
				c.args = append(c.args, element.Text)
			}
			queue <- c
		}
	}()
	go func() {
		asking := false
		for c := range queue {
			time.Sleep(time.Until(c.due))
			var resumed chan struct{}
			if f.set(func() { resumed = f.stopped[addr] }); resumed != nil {
				<-resumed
			}
			if _, isDismissed := f.dismissed.Load(server); isDismissed {
				continue
			}
			server.Write([]byte(f.answer(addr, c.args, asking)))
			asking = c.args[0] == "ASKING"
		}
	}()
	return client, nil
}

func (f *fakeStore) answer(addr string, args []string, asking bool) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch args[0] {
	case "HELLO":
		if f.loginError != "" {
			return "-" + f.loginError + "\r\n"
		}
		mode := "standalone"
		if f.masters != nil {
			mode = "cluster"
		}
		return "%2\r\n+proto\r\n:3\r\n+mode\r\n+" + mode + "\r\n"
	case "PING", "ASKING":
		return "+OK\r\n"
	case "CLUSTER":
		reply, n := fmt.Sprintf("*%d\r\n", len(f.masters)), len(f.masters)
		for i, master := range f.masters {
			host, port, _ := net.SplitHostPort(master)
			first, next := (i*slot.Count+n-1)/n, ((i+1)*slot.Count+n-1)/n
			reply += fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*2\r\n+%s\r\n:%s\r\n", first, next-1, host, port)
		}
		return reply
	}
	f.commands = append(f.commands, strings.Join(args, " "))
	if f.intercept != nil {
		if reply := f.intercept(addr, args); reply != "" {
			return strings.TrimSuffix(reply, "\r\n") + "\r\n"
		}
	}
	if f.masters != nil && !asking {
		for i := 6; i < len(args) && args[0] == "CL.MTHROTTLE"; i += 5 {
			if slot.Of([]byte(args[i])) != slot.Of([]byte(args[1])) {
				return "-CROSSSLOT Keys in request don't hash to the same slot\r\n"
			}
		}
		if master := f.masterOf(args[1]); master != addr {
			return fmt.Sprintf("-MOVED %d %s\r\n", slot.Of([]byte(args[1])), master)
		}
	}
	return f.execute(args)
}

func (f *fakeStore) execute(args []string) string {
	f.engine.Advance(time.Now().UnixNano())
	if args[0] == "DEL" {
		f.engine.Delete(f.key(args[1]))
		return ":1\r\n"
	}
	if reply := f.executeOnOneKey(args); reply != "" {
		return reply
	}
	var requests []engine.Request
	for words := range slices.Chunk(args[1:], 5) {
		number := func(i int) int64 { n, _ := strconv.ParseInt(words[i], 10, 64); return n }
		limit := gcra.Limit{MaxBurst: number(1), Count: number(2), Period: number(3)}
		limit.Kind, limit.Window = map[string]gcra.WindowKind{"WINDOW": gcra.Fixed, "SLIDING": gcra.Sliding, "LOG": gcra.Log}[words[1]]
		limit.Calendar, _ = calendar.Parse([]byte(words[3]))
		if strings.HasPrefix(args[0], "CL.P") {
			limit.Unit = gcra.Milliseconds
		}
		requests = append(requests, engine.Request{Key: f.key(words[0]), Limit: limit, Quantity: number(4)})
	}
	five := func(d gcra.Decision) string {
		first := d.Taken
		if d.Limited && args[0] != "CL.PTAKE" {
			first = 1
		}
		return fmt.Sprintf("*5\r\n:%d\r\n:%d\r\n:%d\r\n:%d\r\n:%d\r\n", first, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
	}
	if args[0] == "CL.MTHROTTLE" {
		decisions, err := f.engine.ThrottleAll(requests)
		if err != nil {
			return "-" + err.Error() + "\r\n"
		}
		index, wait := gcra.Decisive(decisions)
		reply := fmt.Sprintf("*4\r\n%s:%d\r\n:%d\r\n*%d\r\n", five(decisions[index])[4:8], index, wait, len(decisions))
		for _, d := range decisions {
			reply += five(d)
		}
		return reply
	}
	apply := map[string]func(*engine.Key, *gcra.Limit, int64, *gcra.Decision) error{
		"CL.THROTTLE": f.engine.Throttle, "CL.PTHROTTLE": f.engine.Throttle, "CL.PPROBE": f.engine.Probe,
		"CL.PTAKE": f.engine.Take, "CL.PDEBIT": f.engine.Debit,
	}[args[0]]
	var d gcra.Decision
	if err := apply(&requests[0].Key, &requests[0].Limit, requests[0].Quantity, &d); err != nil {
		return "-" + err.Error() + "\r\n"
	}
	return five(d)
}

// executeOnOneKey executes CL.PSCHEDULE and the commands on permits, and returns "" for others.
func (f *fakeStore) executeOnOneKey(args []string) string {
	key, id := f.key(args[1]), []byte(args[len(args)-1])
	number := func(i int) int64 { n, _ := strconv.ParseInt(args[i], 10, 64); return n }
	bit := map[bool]int{true: 1}
	var reply string
	var held bool
	var err error
	switch args[0] {
	case "CL.PSCHEDULE":
		var d gcra.Decision
		limit := gcra.Limit{MaxBurst: number(2), Count: number(3), Period: number(4), Unit: gcra.Milliseconds}
		err = f.engine.Schedule(&key, &limit, number(5), number(6), &d)
		reply = fmt.Sprintf("*2\r\n:%d\r\n:%d\r\n", bit[d.Limited], d.WaitMillis())
	case "CL.ACQUIRE":
		var g engine.Grant
		g, err = f.engine.Acquire(&key, number(2), number(3), id)
		reply = fmt.Sprintf("*4\r\n:%d\r\n:%s\r\n:%d\r\n:%d\r\n", bit[g.Refused], args[2], g.InFlight, g.RetryAfterMillis)
	case "CL.RENEW":
		held, err = f.engine.Renew(&key, number(2), id)
		reply = fmt.Sprintf(":%d\r\n", bit[held])
	case "CL.RELEASE":
		held, err = f.engine.Release(&key, id)
		reply = fmt.Sprintf(":%d\r\n", bit[held])
	}
	if err != nil {
		return "-" + err.Error() + "\r\n"
	}
	return reply
}

// A recorder keeps a Limiter's log and what its Observer is told.
type recorder struct {
	mu        sync.Mutex
	log       bytes.Buffer
	health    []string
	decisions int

	permitsHeld, permitsLost, tokensDropped atomic.Int64
}

func (r *recorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(p)
}

func (r *recorder) ObserveDecision(context.Context, Decision, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decisions++
}

func (r *recorder) ObserveHealth(addr string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.health = append(r.health, fmt.Sprint(addr, " ", err == nil))
}

func (r *recorder) ObservePermits(_ string, change int) { r.permitsHeld.Add(int64(change)) }

func (r *recorder) ObservePermitLost(string) { r.permitsLost.Add(1) }

func (r *recorder) ObserveChargeDropped(_ string, tokens int64) { r.tokensDropped.Add(tokens) }

func (r *recorder) logged(text string) int {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Count(r.log.String(), text)
}

func (r *recorder) wantHealth(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.health, want) {
		t.Errorf("health reports %q, want %q", r.health, want)
	}
	if got := strings.Count(r.log.String(), "degraded mode"); got != len(want) {
		t.Errorf("%d records about degraded mode, want %d:\n%s", got, len(want), &r.log)
	}
}

func inProcess(t testing.TB, config Config) *Limiter {
	t.Helper()
	config.Logger = slog.New(slog.DiscardHandler)
	l, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// summary describes a decision in a few words.
func summary(d Decision) string {
	text := "failed"
	switch {
	case d.Allowed:
		text = "allowed"
	case d.OverLimit():
		text = "over"
	}
	text += " by " + d.Source.String()
	if d.Source.Counted() {
		text += fmt.Sprint(", ", d.Limits[d.Decisive].Remaining, " left")
	}
	if d.RetryAfter != 0 {
		text += ", retry in " + d.RetryAfter.String()
	}
	if d.Err != nil {
		text += ", error"
	}
	return text
}

func wantDecision(t *testing.T, d Decision, want string) {
	t.Helper()
	if got := summary(d); got != want {
		t.Errorf("got %q (Err: %v), want %q", got, d.Err, want)
	}
}

// admitted makes n calls and counts those that pass.
func admitted(l *Limiter, n int, limits ...Limit) (allowed int64) {
	for range n {
		if l.Allow(context.Background(), limits...).Allowed {
			allowed++
		}
	}
	return allowed
}

func with(lim Limit, change func(*Limit)) Limit {
	change(&lim)
	return lim
}

var (
	hourly = Limit{Name: "api", Key: "alice", Count: 5, Period: time.Hour}
	daily  = Limit{Name: "quota", Key: "alice", Count: 100, Period: 24 * time.Hour, Algorithm: Window}
)
