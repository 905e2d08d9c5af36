package protocol_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The differential tests send the same commands to a Redis 7 and to cellserver and compare the replies byte for byte. The
// allowed differences are in differential_allowed_test.go. The sequences are in testdata/differential, one file per feature,
// and differential_random_test.go generates more.

// A rival is one of the two servers.
type rival struct {
	name    string
	address string
}

// A duel is a Redis and a cellserver that were started with the same options.
type duel struct{ redis, cell rival }

// startDuel starts both servers, each with its own options and those that they share.
func startDuel(t testing.TB, cellOptions, shared []string) *duel {
	t.Helper()
	return &duel{
		redis: rival{"redis", realredis.Start(t, append([]string{"--save", ""}, shared...)...).Address},
		cell:  rival{"cellserver", harness.Start(t, append(slices.Clone(cellOptions), shared...)...).Address},
	}
}

// A session performs one sequence on one server, over as many connections as the sequence names.
type session struct {
	rival
	conns map[string]*sessionConn
}

type sessionConn struct {
	net.Conn
	in *bufio.Reader
	id string // CLIENT ID, where the sequence needs it
}

// An outcome is the result of one step.
type outcome struct {
	replies []harness.Reply
	err     error
}

// fight runs a sequence on both servers at the same time. It returns the differences, one per line, and the replies that the
// sequence expected of Redis but did not get.
func (d *duel) fight(s sequence) (differences, surprises []string) {
	var redis, cell []outcome
	var both sync.WaitGroup
	both.Go(func() { redis = perform(d.redis, s) })
	both.Go(func() { cell = perform(d.cell, s) })
	both.Wait()
	return compareOutcomes(s.steps, redis, cell), s.surprises(redis)
}

// rehearse runs a sequence on Redis alone.
func (d *duel) rehearse(s sequence) (surprises []string) { return s.surprises(perform(d.redis, s)) }

// perform runs a sequence on one server. The last outcomes are what each connection received after the last step, in the order
// of their names: only what came unasked.
func perform(server rival, s sequence) []outcome {
	p := &session{rival: server, conns: map[string]*sessionConn{}}
	outcomes := make([]outcome, 0, len(s.steps)+1)
	for i := 0; i < len(s.steps); {
		// Consecutive steps of one connection form a pipeline if the sequence asks for it.
		end := i + 1
		for s.pipelined && end < len(s.steps) && s.steps[end].conn == s.steps[i].conn {
			end++
		}
		taken := p.take(s, s.steps[i:end])
		for deadline := time.Now().Add(harness.Patience); s.steps[i].polls && !strings.Contains(taken[0].String(), s.steps[i].want) && time.Now().Before(deadline); {
			taken = p.take(s, s.steps[i:end])
		}
		outcomes = append(outcomes, taken...)
		i = end
	}
	for _, name := range slices.Sorted(maps.Keys(p.conns)) {
		outcomes = append(outcomes, p.conns[name].finish())
	}
	return outcomes
}

// take sends the steps, all of one connection, and reads their replies.
func (p *session) take(s sequence, steps []step) []outcome {
	outcomes := make([]outcome, len(steps))
	fail := func(err error) []outcome {
		for i := range outcomes {
			if outcomes[i].replies == nil && outcomes[i].err == nil {
				outcomes[i].err = err
			}
		}
		return outcomes
	}
	if steps[0].pause > 0 {
		time.Sleep(steps[0].pause)
		return outcomes
	}
	c, err := p.conn(s, steps[0].conn)
	if err != nil {
		return fail(err)
	}
	var sent strings.Builder
	for _, step := range steps {
		sent.WriteString(step.bytes(p))
	}
	_ = c.SetDeadline(time.Now().Add(harness.Patience))
	if _, err := io.WriteString(c, sent.String()); err != nil && steps[0].replies != untilClosed {
		return fail(err)
	}
	for i, step := range steps {
		for n := 0; step.replies == untilClosed || n < step.replies; n++ {
			r, err := respclient.Read(c.in)
			if step.replies == untilClosed && errors.Is(connError(err), io.EOF) {
				break
			}
			if err != nil {
				outcomes[i].err = connError(err)
				return fail(outcomes[i].err)
			}
			outcomes[i].replies = append(outcomes[i].replies, r)
		}
	}
	return outcomes
}

// connError returns the same error for all the ways in which a connection closed by the server can end.
func connError(err error) error {
	if err != nil && (strings.Contains(err.Error(), "reset by peer") || strings.Contains(err.Error(), "broken pipe")) {
		return io.EOF
	}
	return err
}

// conn returns the connection with that name, and opens it on first use.
func (p *session) conn(s sequence, name string) (*sessionConn, error) {
	if c := p.conns[name]; c != nil {
		return c, nil
	}
	nc, err := net.Dial("tcp", p.address)
	if err != nil {
		return nil, err
	}
	c := &sessionConn{Conn: nc, in: bufio.NewReader(nc)}
	p.conns[name] = c
	_ = nc.SetDeadline(time.Now().Add(harness.Patience))
	ask := func(words ...string) (r harness.Reply) {
		if err == nil {
			_, _ = io.WriteString(nc, harness.Encode(words...)) // an error shows in the reply
			r, err = respclient.Read(c.in)
		}
		return r
	}
	if s.resp3 {
		ask("HELLO", "3")
	}
	if s.needsID(name) {
		c.id = ask("CLIENT", "ID").Text
	}
	return c, err
}

// finish says that no more input will come and returns what the server still had to send.
func (c *sessionConn) finish() outcome {
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(harness.Patience))
	if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		return outcome{} // closed by the server before
	}
	rest, err := io.ReadAll(c.in)
	if err = connError(err); errors.Is(err, io.EOF) {
		err = nil
	}
	return outcome{replies: []harness.Reply{{Raw: string(rest)}}, err: err}
}

// compareOutcomes returns a line for each step whose outcomes differ by more than is allowed.
func compareOutcomes(steps []step, redis, cell []outcome) (differences []string) {
	queues := map[string]*queue{}
	for i := range redis {
		line := "in the end"
		same := sameBytes
		if i < len(steps) {
			q := queues[steps[i].conn]
			if q == nil {
				q = &queue{}
				queues[steps[i].conn] = q
			}
			line, same = steps[i].line, q.rule(steps[i].words, redis[i])
		}
		ours, theirs := cell[i], redis[i]
		if i < len(steps) && steps[i].hasMessages() {
			ours, theirs = ours.sorted(), theirs.sorted()
		}
		if d := theirs.difference(ours, same); d != "" {
			differences = append(differences, fmt.Sprintf("%s\n%s", line, d))
		}
	}
	return differences
}

func (o outcome) difference(other outcome, same func(redis, cell harness.Reply) bool) string {
	equal := fmt.Sprint(o.err) == fmt.Sprint(other.err) && len(o.replies) == len(other.replies)
	for i := 0; equal && i < len(o.replies); i++ {
		equal = same(o.replies[i], other.replies[i])
	}
	if equal {
		return ""
	}
	redis, cell := o.String(), other.String()
	from := 0 // what is shown begins a little before the first difference
	for from < min(len(redis), len(cell)) && redis[from] == cell[from] {
		from++
	}
	from = max(0, from-shownBytes/3)
	return fmt.Sprintf("\tredis      %.*s\n\tcellserver %.*s", shownBytes, redis[from:], shownBytes, cell[from:])
}

// shownBytes is how much of a reply that differs is printed.
const shownBytes = 300

// hasMessages reports whether the step's replies are messages, one for each matching subscription of the connection, which come
// in no particular order. A connection that publishes to itself in version 3 gets its own message among them, before or after
// the reply.
func (s step) hasMessages() bool {
	return s.replies > 1 && (s.words == nil && s.raw == "" || commandName(s.words) == "publish")
}

// sorted returns the outcome with its replies in a fixed order.
func (o outcome) sorted() outcome {
	o.replies = slices.Clone(o.replies)
	slices.SortFunc(o.replies, func(a, b harness.Reply) int { return strings.Compare(a.Raw, b.Raw) })
	return o
}

func (o outcome) String() string {
	var words []string
	for _, r := range o.replies {
		words = append(words, wireForm(r))
	}
	if o.err != nil {
		words = append(words, fmt.Sprintf("(%v)", o.err))
	}
	return strings.Join(words, " ")
}

// A queue remembers the commands that a connection has queued in a transaction, since EXEC's reply consists of all their
// replies.
type queue struct{ names []string }

// rule returns how the replies of a step are to be compared, given what Redis said.
func (q *queue) rule(words []string, redis outcome) func(redis, cell harness.Reply) bool {
	name := commandName(words)
	if len(redis.replies) != 1 {
		return func(r, c harness.Reply) bool { return sameReply(name, r, c) }
	}
	r := redis.replies[0]
	switch {
	case r.Raw == "+QUEUED\r\n":
		q.names = append(q.names, name)
	case name == "exec" && r.IsArray() && len(r.Elements) == len(q.names):
		names := q.names
		q.names = nil
		return func(r, c harness.Reply) bool {
			if r.Kind != c.Kind || len(r.Elements) != len(c.Elements) {
				return false
			}
			for i, name := range names {
				if !sameReply(name, r.Elements[i], c.Elements[i]) {
					return false
				}
			}
			return true
		}
	case name == "multi", name == "exec", name == "discard", name == "reset":
		if !strings.HasPrefix(r.Raw, "-ERR MULTI calls") {
			q.names = nil
		}
	}
	return func(r, c harness.Reply) bool { return sameReply(name, r, c) }
}

// TestDifferential runs the sequences of testdata/differential in both versions of the protocol, and on
// both front ends.
func TestDifferential(t *testing.T) {
	testenv.SkipUnlessAll(t)
	realredis.NeedReference(t)
	t.Parallel()
	files, err := filepath.Glob("testdata/differential/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no sequences: ", err)
	}
	for _, frontEnd := range harness.FrontEnds {
		cellOptions := append(slices.Clone(frontEnd), "--shards", "3")
		plain := startDuel(t, cellOptions, nil)
		for _, file := range files {
			feature := strings.TrimSuffix(filepath.Base(file), ".txt")
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			group, err := parseGroup(string(text))
			if err != nil {
				t.Fatal(file, err)
			}
			for _, s := range group.sequences {
				for _, version := range []int{2, 3} {
					s.resp3 = version == 3
					t.Run(fmt.Sprintf("%s%s/%s/resp%d", feature, strings.Join(frontEnd, ""), s.name, version), func(t *testing.T) {
						d, s := plain, s
						sleeps := slices.ContainsFunc(s.steps, func(s step) bool { return s.pause > 0 })
						if sleeps {
							t.Parallel()
						}
						if group.options != nil || sleeps {
							d = startDuel(t, cellOptions, group.options)
						}
						runSequence(t, d, s)
					})
				}
			}
		}
	}
}

func runSequence(t *testing.T, d *duel, s sequence) {
	var differences, surprises []string
	if d.cell.address == "" {
		surprises = d.rehearse(s)
	} else {
		differences, surprises = d.fight(s)
	}
	for _, difference := range differences {
		t.Error(difference)
	}
	for _, surprise := range surprises {
		t.Error(surprise)
	}
	d.clean(t)
}

// clean restores both servers to their initial state for the next sequence.
func (d *duel) clean(t testing.TB) {
	t.Helper()
	cleaning := sequence{steps: mustParseSteps("z: FLUSHALL", "z: SCRIPT FLUSH", "z: CONFIG RESETSTAT", "z: SLOWLOG RESET")}
	for _, server := range []rival{d.redis, d.cell} {
		if server.address == "" {
			continue
		}
		if first := perform(server, cleaning)[0]; first.err != nil && !errors.Is(first.err, io.EOF) {
			t.Log(server.name, "cannot be cleaned:", first.err)
		}
	}
}

// wireForm returns the bytes of a reply on one line: "*2 :1 $3 abc".
func wireForm(r harness.Reply) string {
	quoted := strconv.Quote(strings.TrimSuffix(strings.ReplaceAll(r.Raw, "\r\n", " "), " "))
	return quoted[1 : len(quoted)-1]
}

// sortedElements returns the bytes of a reply's elements in a fixed order.
func sortedElements(r harness.Reply) []string {
	elements := make([]string, len(r.Elements))
	for i, element := range r.Elements {
		elements[i] = element.Raw
	}
	slices.Sort(elements)
	return elements
}
