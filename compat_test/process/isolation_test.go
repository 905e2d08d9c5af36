package process_test

import (
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file is the table of victims against floods. crowd_test.go has what runs it.

// The long windows end in decades, since a month's keys change their class on its last day.
const isolationPolicies = `
login  tries  5/15m log ban 1h
tokens month  1000000/18250d window
api    hour   100/1h
search day    100/48h sliding
anon   day    100/24h
later  year   1000/18250d window
multi  minute 6/10m
multi  hour   600/1h sliding
multi  month  6000/18250d window
signup day    1/24h ban 24h
`

// The classes of keys, by the time that they have left.
const (
	hour = iota
	day
	longer
)

// limits is how many a flood has in each class.
type limits [3]int

// safePercent returns a share of the memory that a limit keeps against a flood, by docs/dev/decisions/0030-eviction-by-shares.md.
func safePercent(class int, flood limits) int {
	parts := [3]float64{1, 3, 12}
	all := parts[class]
	for other, n := range flood {
		if n > 0 && other != class {
			all += parts[other]
		}
	}
	share := parts[class] / all / float64(1+flood[class])
	return int(100 * (share - math.Sqrt(share)/8))
}

// victims take a share of the memory, in percent, before the flood.
var victims = []struct {
	name  string
	class int
	share int
	calls string
}{
	{"month 9%", longer, 33, "CL.CHECK $uuid tokens 45000; CL.CHECK $uuid tokens 45000"},
	{"month once", longer, 74, "CL.CHECK $uuid tokens 5000"},
	{"month 45%", longer, 60, "CL.CHECK $uuid tokens 225000; CL.CHECK $uuid tokens 225000"},
	{"month 90%", longer, 74, "CL.CHECK $uuid tokens 450000; CL.CHECK $uuid tokens 450000"},
	{"hourly bucket", hour, 74, "CL.CHECK $hex api 9"},
	{"sliding counter", longer, 74, "CL.CHECK $hex search 1; CL.CHECK $hex search 1"},
	{"policy's bans", hour, 5, "CL.CHECK $hex login 5; CL.CHECK $hex login 1"},
	{"plain bucket", hour, 74, "CL.THROTTLE rl:api:$hex 99 1 600"},
	{"plain log", hour, 50, "CL.THROTTLE user$n LOG 10 900 2"},
	{"no prefix", longer, 74, "CL.THROTTLE $uuid 99 1 864000; CL.THROTTLE $uuid 99 1 864000"},
	{"strings that exist", hour, 1, "SET ban:$n 1 EX 3000"},
	{"Rack::Attack's bans", hour, 1, "SET rack::attack:allow2ban:ban:$ip 1 EX 300"},
	{"counting up", hour, 1, "SET fails:$n 5 EX 600; INCR fails:$n"},
	{"counting down", hour, 74, "SET left:$hex 1 EX 600; DECR left:$hex"},
}

var floods = []struct {
	name   string
	limits limits
	calls  string
}{
	{"nonces", limits{hour: 1}, "SET nonce:$uuid 1 EX 900"},
	{"one-time codes", limits{hour: 1}, "CL.THROTTLE otp:$hex 0 1 900"},
	{"one login", limits{hour: 1}, "CL.CHECK $uuid login 1"},
	{"two logins", limits{hour: 1}, "CL.CHECK $uuid login 1; CL.CHECK $uuid login 1"},
	{"a year's limit", limits{longer: 1}, "CL.CHECK $hex later 1"},
	{"whole limits", limits{longer: 1}, "CL.CHECK $hex later 1000; CL.CHECK $hex later 1"},
	{"bans", limits{day: 2}, "CL.CHECK $hex signup 1; CL.CHECK $hex signup 1"},
	{"the month's limit", limits{longer: 1}, "CL.CHECK $uuid tokens 1"},
	{"several limits", limits{hour: 3, day: 1, longer: 1}, "CL.CHECK $hex multi 1; CL.THROTTLE otp:$hex 0 1 900; SET nonce:$hex 1 EX 900"},
	{"Rack::Attack's counts", limits{hour: 1}, "SET rack::attack:29871234:req/ip:$ip 6 EX 600; INCR rack::attack:29871234:req/ip:$ip"},
	{"the same counters", limits{hour: 2}, "SET fails:$n 1 EX 900; SET left:$hex 99 EX 900"},
	{"no prefix", limits{hour: 2}, "CL.THROTTLE $hex 0 1 900; SET $uuid 1 EX 3500"},
	// One of these shares its half with the victims of rl:api:, so they keep as little as against three limits.
	{"names with colons", limits{hour: 3}, "CL.THROTTLE rl:login:$word:$hex 99 1 900; SET seen:$word:$hex 1 EX 3500"},
	{"twenty prefixes", limits{hour: 20}, "CL.THROTTLE app$few:$hex 99 1 900"},
	{"long names", limits{hour: 1}, "CL.THROTTLE long:$hex" + strings.Repeat("x", 3000) + " 99 1 900"},
}

const (
	customers = "CL.CHECK $uuid tokens 45000; CL.CHECK $uuid tokens 45000"
	nonces    = "SET nonce:$uuid 1 EX 900"
	logins    = "CL.CHECK $uuid login 1"
	yearLong  = "CL.CHECK $uuid later 1"
)

// A story returns the callers who must have lost nothing.
type story struct {
	name string
	run  func(s *fullServer) *crowd
}

var stories = []story{
	{"callers who spend much arrive at a limit", func(s *fullServer) *crowd {
		s.fill("CL.THROTTLE api:$n 999 1000 604800", 70)
		return s.add("CL.THROTTLE api:$n 999 1000 604800 600", 45)
	}},
	{"a month begins during a steady flood", func(s *fullServer) *crowd {
		flood, c := s.fill("CL.THROTTLE login:$hex 4 5 900", 80), s.crowd(customers)
		for percent := range 45 {
			flood.send("DEL login:$hex", percent*flood.perPercent, (percent+1)*flood.perPercent)
			flood.add(1)
			c.add(1)
		}
		return c
	}},
	{"customers outgrow the server and get a quarter more", func(s *fullServer) *crowd {
		c := s.add(customers, 115)
		s.setRoom(isolationRoom * 5 / 4)
		c.forgive()
		s.add(logins, 150)
		return c
	}},
	{"growth after a flood that has just filled the server", func(s *fullServer) *crowd {
		s.add(logins, 102)
		return s.add(customers, 48)
	}},
	{"a prefix with digits", func(s *fullServer) *crowd {
		c := s.fill("CL.THROTTLE shop365:quota:$n 99 100 900 20", 40)
		s.add("CL.THROTTLE shop365:login:$n 0 1 900", 150)
		return c
	}},
	{"a restart, and a flood on another long limit", func(s *fullServer) *crowd {
		c := s.fill(customers, s.percent(90, 42))
		s.restart()
		s.add(yearLong, 150)
		return c
	}},
	{"a flood on 24 short limits", func(s *fullServer) *crowd {
		var calls []string
		for route := range 24 {
			calls = append(calls, fmt.Sprintf("CL.THROTTLE route%d:$hex 4 5 900", route))
		}
		c := s.fill(customers, 65)
		s.add(strings.Join(calls, "; "), 150)
		return c
	}},
	{"a slow flood beside short-lived keys", func(s *fullServer) *crowd {
		c := s.fill(customers, s.percent(60, 40))
		s.add(yearLong+strings.Repeat("; SET busy:$n 1 PX 2; DEL busy:$n", 2)+"; SET brief:$hex 1 PX 2", 100)
		return c
	}},
	{"customers arrive during a flood", func(s *fullServer) *crowd {
		c, flood := s.fill(customers, 40), s.crowd(nonces)
		for range 30 {
			flood.add(3)
			c.add(1)
		}
		return c
	}},
	{"growth after a flood", func(s *fullServer) *crowd {
		s.add(yearLong, 150)
		return s.add(customers, s.percent(70, 40))
	}},
	{"growth after a flood of spent limits", func(s *fullServer) *crowd {
		s.add("CL.CHECK $uuid multi 6; CL.CHECK $uuid later 1000", 200)
		return s.add("CL.THROTTLE api:$hex 99 1 600", s.percent(70, 2))
	}},
	{"a flood, growth, and another flood", func(s *fullServer) *crowd {
		s.add(yearLong, 150)
		c := s.add(customers, s.percent(60, 38))
		s.add(nonces, 150)
		return c
	}},
	{"a flood on the customers' limit, and another", func(s *fullServer) *crowd {
		c := s.fill(customers, 50)
		s.add("CL.CHECK $uuid tokens 1", 150)
		s.add(nonces, 150)
		return c
	}},
	{"both at once", func(s *fullServer) *crowd {
		c := s.fill(customers, 50)
		s.add("CL.CHECK $uuid tokens 1; SET n:$n 1 EX 900", 300)
		return c
	}},
	{"spent budgets on a nearly full server", func(s *fullServer) *crowd {
		s.fill("CL.CHECK $hex anon 1", s.percent(50, 56))
		c := s.fill("CL.CHECK $uuid tokens 600000", 94)
		s.add(yearLong, 100)
		return c
	}},
	{"customers outgrow the server and get more", func(s *fullServer) *crowd {
		c := s.add(customers, 130)
		s.setRoom(2 * isolationRoom)
		c.forgive()
		s.add(nonces, 250)
		return c
	}},
	{"one organisation, and a flood in another database", func(s *fullServer) *crowd {
		c := s.fill("CL.THROTTLE {acme}:$hex 99 1 86400", s.percent(70, 65))
		s.add("SELECT 3; CL.THROTTLE {f}:$uuid 0 1 900; SELECT 0", 150)
		return c
	}},
	{"a flood of reservations", func(s *fullServer) *crowd {
		c := s.fill(customers, s.percent(55, 30))
		s.add("CL.RESERVE r 3600000 $uuid later 1", 400)
		return c
	}},
	{"customers call during a flood", func(s *fullServer) *crowd {
		c, flood := s.fill(customers, 70), s.crowd(nonces)
		for range 6 {
			flood.add(15)
			if c.lostPercent() > 0 {
				break
			}
			c.send("CL.CHECK $uuid tokens 100000", 0, c.size)
		}
		return c
	}},
	{"a flood that changes its limit", func(s *fullServer) *crowd {
		c := s.fill(customers, s.percent(70, 33))
		for _, i := range []int{0, 1, 2, 4, 9, 12, 6} {
			s.add(floods[i].calls, 20)
		}
		return c
	}},
	{"a flood that spends unevenly", func(s *fullServer) *crowd {
		c := s.fill(customers, s.percent(74, 40))
		s.add("CL.CHECK $uuid later 1; CL.CHECK $hex later 1; CL.CHECK $ip later 200; CL.CHECK $n later 900", 300)
		return c
	}},
	{"a restart during a flood", func(s *fullServer) *crowd { return acrossHandover(s, s.restart) }},
	{"a failover during a flood", func(s *fullServer) *crowd { return acrossHandover(s, s.addReplica()) }},
	{"a full resync during a flood", func(s *fullServer) *crowd { return acrossHandover(s, func() { s.addReplica()() }) }},
	{"growth after a flood and a failover", func(s *fullServer) *crowd {
		failOver := s.addReplica()
		s.add(yearLong, 200)
		failOver()
		return s.add(customers, s.percent(60, 40))
	}},
}

func acrossHandover(s *fullServer, handOver func()) *crowd {
	c := s.fill(customers, 72)
	flood := s.add("CL.THROTTLE otp:$uuid 0 1 900", 100)
	handOver()
	flood.add(100)
	return c
}

// uncovered are the cases for which the manual promises nothing. They are only compared.
var uncovered = []story{
	{"high counters arrive among low ones", func(s *fullServer) *crowd {
		s.fill("INCRBY api:$n 1; EXPIRE api:$n 604800", 70)
		return s.add("INCRBY api:$n 600; EXPIRE api:$n 604800", 45)
	}},
	{"growth after a flood and a restart", func(s *fullServer) *crowd {
		s.add("CL.CHECK $uuid anon 1", 200)
		s.restart()
		return s.add(customers, 40)
	}},
	{"growth beside keys that never filled the server", func(s *fullServer) *crowd {
		s.fill("CL.CHECK $uuid anon 1", 70)
		return s.add(customers, 45)
	}},
	{"customers, a flood, a restart, and more customers", func(s *fullServer) *crowd {
		c := s.fill(customers, 30)
		s.add("CL.CHECK $uuid anon 1", 200)
		s.restart()
		c.add(10)
		return c
	}},
	{"tickets beside customers who take 74%", func(s *fullServer) *crowd {
		c := s.fill(customers, 74)
		s.add("CL.RESERVE r 3600000 $uuid anon 1", 400)
		return c
	}},
	{"customers take 80%", func(s *fullServer) *crowd {
		c := s.fill(customers, 80)
		s.add(nonces, 150)
		return c
	}},
	{"customers take 90%", func(s *fullServer) *crowd {
		c := s.fill(customers, 90)
		s.add(nonces, 150)
		return c
	}},
	{"customers overfill the server before a flood", func(s *fullServer) *crowd {
		c := s.add(customers, 120)
		s.add(nonces, 150)
		return c
	}},
}

func isolationCells() (cells []story) {
	for _, v := range victims {
		for _, f := range floods {
			cells = append(cells, story{v.name + " against " + f.name, func(s *fullServer) *crowd {
				c := s.fill(v.calls, s.percent(v.share, min(v.share, safePercent(v.class, f.limits))))
				s.add(f.calls, 200-v.share)
				return c
			}})
		}
	}
	return cells
}

// TestLimitsAreIsolated runs a part of the table, and all of it at level heavy.
func TestLimitsAreIsolated(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if os.Getenv("CELLSERVER_BESIDE") != "" {
		t.Run("kept", printKeptShares)
		printBesideReleases(t)
		return
	}
	for i, cell := range append(stories, isolationCells()...) {
		if i >= len(stories) && i%7 != 0 && !harness.Heavy {
			continue
		}
		if strings.HasPrefix(cell.name, "counting ") && strings.HasSuffix(cell.name, " against the same counters") {
			continue // within a limit, plain counters go by their expiry
		}
		t.Run(cell.name, func(t *testing.T) {
			s := startFullServer(t, harness.Binary(t, false), i)
			c := cell.run(s)
			if lost, evicted := c.lostPercent(), s.info("evicted_keys"); lost > 0 || evicted == 0 {
				t.Errorf("%.2f%% of the callers are lost, and %d keys were evicted", lost, evicted)
			}
		})
	}
}

// printKeptShares prints the table of docs/dev/decisions/0030-eviction-by-shares.md. Each figure is the lowest of one shard and four, and
// of long names against short ones and the reverse.
func printKeptShares(t *testing.T) {
	const filled = 95
	seconds := []int{hour: 900, day: 86400, longer: 864000}
	for class, ofVictims := range seconds {
		for _, ofFloods := range [][]int{seconds[:1], seconds[1:2], seconds[2:], {seconds[(class+1)%3], seconds[(class+2)%3]}} {
			kept := 100.0
			for seed := range 4 {
				ids := [2][2]string{{"$uuid", "$n"}, {"$n", "$uuid"}}[seed/2]
				var calls []string
				for i, left := range ofFloods {
					calls = append(calls, fmt.Sprintf("CL.THROTTLE f%d:%s 0 1 %d", i, ids[1], left))
				}
				s := startFullServer(t, harness.Binary(t, false), seed)
				c := s.fill(fmt.Sprintf("CL.THROTTLE q:%s 0 1 %d", ids[0], ofVictims), filled)
				s.add(strings.Join(calls, "; "), 300)
				kept = min(kept, filled*(1-c.lostPercent()/100))
				s.process.Kill()
			}
			fmt.Printf("keys of %d s keep %.1f%% against floods of %d s\n", ofVictims, kept, ofFloods)
		}
	}
}

// printBesideReleases prints the table, in percent of the victims lost.
func printBesideReleases(t *testing.T) {
	programs := []string{harness.Binary(t, false)}
	for commit := range strings.FieldsSeq(os.Getenv("CELLSERVER_BESIDE")) {
		programs = append(programs, oldrelease.Server(t, commit))
	}
	for i, cell := range append(append(stories, isolationCells()...), uncovered...) {
		t.Run(cell.name, func(t *testing.T) {
			var lost []float64
			for _, program := range programs {
				s := startFullServer(t, program, i)
				s.isCompared = true
				lost = append(lost, cell.run(s).lostPercent())
			}
			fmt.Printf("%5.1f %s\n", lost, cell.name)
		})
	}
}
