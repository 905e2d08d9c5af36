package process_test

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// isolationRoom is the memory for keys.
const isolationRoom = 3 << 20

// A fullServer is a process that evicts, and a connection to it.
type fullServer struct {
	t            *testing.T
	program, dir string
	seed, crowds int
	port         int
	maxMemory    int
	emptyBytes   int
	process      *harness.Process
	conn         *respclient.Conn
	isCompared   bool // with other releases
}

// percent returns how much victims take: in a test what the manual promises, and in a comparison what any release has.
func (s *fullServer) percent(compared, promised int) int {
	if s.isCompared {
		return compared
	}
	return promised
}

// startFullServer gives the server one shard or four, by the seed.
func startFullServer(t *testing.T, program string, seed int) *fullServer {
	s := &fullServer{t: t, program: program, dir: t.TempDir(), seed: seed}
	s.start()
	s.emptyBytes = s.info("used_memory")
	s.setRoom(isolationRoom)
	return s
}

func (s *fullServer) start(more ...string) {
	policies := filepath.Join(s.dir, "policies.conf")
	harness.WriteText(s.t, policies, isolationPolicies)
	s.port = testenv.FreePort(s.t)
	s.process = harness.LaunchCommand(s.t, exec.Command(s.program, append(more,
		"--port", fmt.Sprint(s.port), "--dir", s.dir, "--policy-file", policies, "--shards", fmt.Sprint(1+s.seed%2*3),
		"--maxmemory", fmt.Sprint(s.maxMemory), "--maxmemory-policy", "volatile-ttl", "--repl-diskless-sync-delay", "0")...), s.port)
	s.process.Logs("Ready to accept")
	s.conn = respclient.New(s.process.Dial())
}

func (s *fullServer) setRoom(bytes int) {
	s.maxMemory = s.emptyBytes + bytes
	s.do(fmt.Sprint("CONFIG SET maxmemory ", s.maxMemory))
}

func (s *fullServer) restart() {
	s.do("SAVE")
	s.process.Stop(syscall.SIGTERM)
	s.start()
}

// addReplica returns the function that promotes it, and goes on with it.
func (s *fullServer) addReplica() (failOver func()) {
	r := *s
	r.dir = s.t.TempDir()
	r.start("--replicaof", "127.0.0.1", fmt.Sprint(s.port))
	harness.WaitFor(s.t, "the replica follows", func() bool { return strings.Contains(r.do("ROLE")[0].Raw, "connected") })
	return func() {
		offset := s.info("master_repl_offset")
		harness.WaitFor(s.t, "the replica has caught up", func() bool { return r.info("master_repl_offset") >= offset })
		r.do("REPLICAOF NO ONE")
		r.crowds = s.crowds
		*s = r
	}
}

// do sends commands with a semicolon between them, and wants no error.
func (s *fullServer) do(commands string) (replies []respclient.Reply) {
	_ = s.conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := s.conn.Write([]byte(strings.ReplaceAll(commands, ";", "\r\n") + "\r\n")); err != nil {
		s.t.Fatal(err)
	}
	for range 1 + strings.Count(commands, ";") {
		reply, err := respclient.Read(s.conn.In)
		if err != nil || reply.Err() != nil {
			s.t.Fatalf("%.100s: %v %v", commands, reply, err)
		}
		replies = append(replies, reply)
	}
	return replies
}

func (s *fullServer) info(field string) int {
	_, rest, _ := strings.Cut(s.do("INFO")[0].Raw, "\n"+field+":")
	n, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

// A crowd is the callers who make the same calls, each with names of its own.
type crowd struct {
	server     *fullServer
	calls      string
	first      int // the number of its first caller
	size       int
	perPercent int      // callers who take a hundredth of isolationRoom
	keys       []string // that a caller has, with placeholders as in calls
	forgiven   float64
}

// crowd returns a new one, without callers.
func (s *fullServer) crowd(calls string) *crowd {
	s.crowds++
	tried, isKnown := triedCrowds.Load(calls)
	if !isKnown {
		tried = s.tryCrowd(calls)
		triedCrowds.Store(calls, tried)
	}
	c := *tried.(*crowd)
	c.server, c.first = s, s.crowds*1_000_000
	return &c
}

var triedCrowds sync.Map // by their calls

// tryCrowd makes the calls on an empty server, to learn which keys they make and what those take.
func (s *fullServer) tryCrowd(calls string) *crowd {
	c := &crowd{server: startFullServer(s.t, s.program, 0), calls: calls, first: 1_000_000}
	defer c.server.process.Kill()
	c.grow(1)
	for key := range strings.FieldsSeq(c.server.do("KEYS *")[0].Lines()) {
		c.keys = append(c.keys, key)
		for _, form := range placeholder.FindAllString(calls, -1) {
			c.keys[len(c.keys)-1] = strings.ReplaceAll(c.keys[len(c.keys)-1], nameOf(form, 0, c.first), form)
		}
	}
	c.growTo(25)
	c.perPercent, c.size = c.size/25, 0
	return c
}

// fill adds a crowd until so many percent of the memory are in use.
func (s *fullServer) fill(calls string, percent int) *crowd {
	c := s.crowd(calls)
	c.growTo(percent)
	return c
}

// add adds a crowd that would take so many percent of the memory.
func (s *fullServer) add(calls string, percent int) *crowd {
	c := s.crowd(calls)
	c.add(percent)
	return c
}

func (c *crowd) add(percent int) { c.grow(percent * c.perPercent) }

func (c *crowd) growTo(percent int) {
	for c.size < 100 || c.server.info("used_memory")-c.server.emptyBytes < isolationRoom*percent/100 {
		c.grow(1 + 8000/len(c.calls))
	}
}

func (c *crowd) grow(callers int) {
	c.send(c.calls, c.size, c.size+callers)
	c.size += callers
}

func (c *crowd) send(calls string, from, to int) (replies []respclient.Reply) {
	texts, forms := placeholder.Split(calls, -1), placeholder.FindAllString(calls, -1)
	for from < to {
		var b strings.Builder
		for ; from < to && b.Len() < 8000; from++ {
			b.WriteString(";" + texts[0])
			for i, form := range forms {
				b.WriteString(nameOf(form, c.server.seed, c.first+from) + texts[i+1])
			}
		}
		replies = append(replies, c.server.do(b.String()[1:])...)
	}
	return replies
}

// lostPercent returns how many of the callers have lost a key.
func (c *crowd) lostPercent() float64 {
	lost := 0
	for _, reply := range c.send("EXISTS "+strings.Join(c.keys, " "), 0, c.size) {
		if n, _ := reply.Integer(); int(n) < len(c.keys) {
			lost++
		}
	}
	return 100*float64(lost)/float64(c.size) - c.forgiven
}

// forgive leaves the losses so far out of lostPercent.
func (c *crowd) forgive() { c.forgiven += c.lostPercent() }

var placeholder = regexp.MustCompile(`\$(uuid|hex|word|few|ip|n)`)

func nameOf(form string, seed, n int) string {
	random := rand.NewPCG(uint64(seed), uint64(n))
	a, b := random.Uint64(), random.Uint64()
	switch form {
	case "$uuid":
		return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", a>>32, uint16(a>>16), uint16(a), uint16(b), b>>16)
	case "$hex":
		return fmt.Sprintf("%016x", a)
	case "$word":
		return fmt.Sprintf("%c%c%c%c", 'a'+a%26, 'a'+b%26, 'a'+a>>32%26, 'a'+b>>32%26)
	case "$few":
		return fmt.Sprintf("%c", 'g'+a%20)
	case "$ip":
		return fmt.Sprintf("10.%d.%d.%d", byte(n>>16), byte(n>>8), byte(n))
	}
	return strconv.Itoa(n)
}
