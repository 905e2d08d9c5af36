package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A diskTrial sends calls and changes to a server whose disk comes and goes, and remembers the replies.
type diskTrial struct {
	*diskServer
	random *rand.Rand
	client *client
	limits [4][]int // by customer: the override that was last confirmed, and those sent since; 0: none
	calls  int      // that were answered
	sent   int
}

// TestDiskFaults: every change to a customer that got OK survives a kill, and every answered call
// survives a shutdown that was not forced.
func TestDiskFaults(t *testing.T) {
	testenv.DefaultCases(t, "always/save=false", "everysec/save=true")
	for _, policy := range []string{"always", "everysec", "no"} {
		for _, savePoints := range []bool{false, true} {
			testenv.Run(t, fmt.Sprintf("%s/save=%t", policy, savePoints), func(t *testing.T) {
				parallel(t)
				for seed := range uint64(testenv.Sizes(1, 2, 50)) {
					t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
						r := &diskTrial{diskServer: startOnDisk(t, seed, policy, savePoints), random: rand.New(rand.NewPCG(seed, 1))}
						for range 5 {
							r.live()
						}
					})
				}
			})
		}
	}
}

// live runs the server from one start to the next.
func (r *diskTrial) live() {
	r.client = dial(r.t, r.Server)
	for range 10 + r.random.IntN(50) {
		switch n := r.random.IntN(100); {
		case n < 45:
			r.change()
		case n < 80:
			r.call()
		case n < 85:
			r.fail(vfstest.OpWrite)
		case n < 90:
			r.fail([]vfstest.Kind{vfstest.OpSync, vfstest.OpSyncDir, vfstest.OpRename}[r.random.IntN(3)])
		case n < 94:
			r.ask("BGREWRITEAOF")
		case n < 97:
			r.store.AOF().Retry()
			r.store.AOF().Tick(r.clock.Now())
		default:
			r.repair()
		}
	}
	ended := r.random.IntN(2) == 0 && r.mayEnd("SHUTDOWN")
	if ended {
		r.call()
		r.end()
	} else {
		r.kill()
	}
	r.start()
	r.verify(ended)
}

// ask sends commands in a pipeline, and returns the last reply; "" if the server has hung up instead.
func (r *diskTrial) ask(commands ...string) (reply string) {
	var all string
	for _, command := range commands {
		all += encode(strings.Fields(command)...)
	}
	r.client.send(all)
	for range commands {
		var err error
		if reply, err = readReply(r.client.in); err != nil {
			r.client = dial(r.t, r.Server)
			return ""
		}
	}
	return reply
}

func (r *diskTrial) call() {
	r.sent++
	switch reply := r.ask("CL.CHARGE caller api 1"); {
	case strings.HasPrefix(reply, "[0 "):
		r.calls++
	case r.config().AppendFsync != "always" && !r.endsSoon():
		r.t.Fatalf("a charge gets %q", reply)
	}
}

// change sets or removes an override. There are so few that it often repeats what is in memory.
func (r *diskTrial) change() {
	customer, limit := r.random.IntN(len(r.limits)), r.random.IntN(3)
	command := fmt.Sprintf("CL.ASSIGN c%d LIMIT api total %d/month", customer, limit)
	if limit == 0 {
		command = fmt.Sprintf("CL.UNASSIGN c%d ALL", customer)
	}
	commands := [][]string{
		{command},
		{"CL.CHARGE other api 1", command},
		{"MULTI", command, "CL.RESET other", "EXEC"},
		{"EVAL return(redis.call(unpack(ARGV))) 0 " + command},
	}[r.random.IntN(4)]
	switch reply := r.ask(commands...); {
	case reply == "" || strings.HasSuffix(reply, "repeat it"):
		r.limits[customer] = append(r.possible(customer), limit)
	case reply[0] != '-':
		r.limits[customer] = []int{limit}
	case !strings.Contains(reply, "MISCONF") && !strings.HasPrefix(reply, "-EXECABORT"):
		r.t.Fatalf("%s: %s", commands, reply)
	}
}

func (r *diskTrial) possible(customer int) []int {
	if r.limits[customer] == nil {
		return []int{0}
	}
	return r.limits[customer]
}

// verify compares what a start has found with the replies, and goes on from there.
func (r *diskTrial) verify(ended bool) {
	c := dial(r.t, r.Server)
	standing := func(id string) (limit, used int) {
		fields := strings.Fields(c.run("CL.CHECK " + id + " api 0"))
		var remaining int
		if _, err := fmt.Sscan(strings.Join(fields[len(fields)-6:], " "), &limit, &remaining); err != nil {
			r.t.Fatal(fields, err)
		}
		return limit % 1_000_000, limit - remaining
	}
	for customer := range r.limits {
		limit, _ := standing(fmt.Sprint("c", customer))
		if !slices.Contains(r.possible(customer), limit) {
			r.t.Fatalf("c%d has the override %d, want one of %d", customer, limit, r.possible(customer))
		}
		r.limits[customer] = []int{limit}
	}
	_, used := standing("caller")
	if used > r.sent || used < r.calls && (ended || r.config().AppendFsync == "always") {
		r.t.Fatalf("%d charges are left of %d answered and %d sent; after a shutdown: %t", used, r.calls, r.sent, ended)
	}
	r.calls, r.sent = used, used
}
