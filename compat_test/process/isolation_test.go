package process_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/oldrelease"
	"github.com/cellserver/cellserver/internal/testenv"
)

// This file is the table of victims against floods. crowd_test.go has what runs it.

const isolationPolicies = `
login  tries  5/15m log ban 1h
tokens month  1000000/month
api    hour   100/1h
search day    100/24h sliding
anon   day    100/24h
later  year   1000/year
multi  minute 6/10m
multi  hour   600/1h sliding
multi  month  6000/month
signup day    1/24h ban 24h
`

// victims take a share of the memory, in percent, before the flood.
var victims = []struct {
	name  string
	share int
	calls string
}{
	{"month 9%", 33, "CL.CHECK $uuid tokens 45000; CL.CHECK $uuid tokens 45000"},
	{"month once", 74, "CL.CHECK $uuid tokens 5000"},
	{"month 45%", 60, "CL.CHECK $uuid tokens 225000; CL.CHECK $uuid tokens 225000"},
	{"month 90%", 74, "CL.CHECK $uuid tokens 450000; CL.CHECK $uuid tokens 450000"},
	{"hourly bucket", 74, "CL.CHECK $hex api 9"},
	{"sliding counter", 74, "CL.CHECK $hex search 1; CL.CHECK $hex search 1"},
	{"policy's bans", 5, "CL.CHECK $hex login 5; CL.CHECK $hex login 1"},
	{"plain bucket", 74, "CL.THROTTLE rl:api:$hex 99 1 600"},
	{"plain log", 50, "CL.THROTTLE user$n LOG 10 900 2"},
	{"no prefix", 74, "CL.THROTTLE $uuid 99 1 864000; CL.THROTTLE $uuid 99 1 864000"},
	{"strings that exist", 1, "SET ban:$n 1 EX 3000"},
	{"Rack::Attack's bans", 1, "SET rack::attack:allow2ban:ban:$ip 1 EX 300"},
	{"counting up", 1, "SET fails:$n 5 EX 600; INCR fails:$n"},
	{"counting down", 74, "SET left:$hex 1 EX 600; DECR left:$hex"},
}

var floods = []struct{ name, calls string }{
	{"nonces", "SET nonce:$uuid 1 EX 900"},
	{"one-time codes", "CL.THROTTLE otp:$hex 0 1 900"},
	{"one login", "CL.CHECK $uuid login 1"},
	{"two logins", "CL.CHECK $uuid login 1; CL.CHECK $uuid login 1"},
	{"a year's limit", "CL.CHECK $hex later 1"},
	{"whole limits", "CL.CHECK $hex later 1000; CL.CHECK $hex later 1"},
	{"bans", "CL.CHECK $hex signup 1; CL.CHECK $hex signup 1"},
	{"the month's limit", "CL.CHECK $uuid tokens 1"},
	{"several limits", "CL.CHECK $hex multi 1; CL.THROTTLE otp:$hex 0 1 900; SET nonce:$hex 1 EX 900"},
	{"Rack::Attack's counts", "SET rack::attack:29871234:req/ip:$ip 6 EX 600; INCR rack::attack:29871234:req/ip:$ip"},
	{"the same counters", "SET fails:$n 1 EX 900; SET left:$hex 99 EX 900"},
	{"no prefix", "CL.THROTTLE $hex 0 1 900; SET $uuid 1 EX 3500"},
	{"names with colons", "CL.THROTTLE rl:login:$word:$hex 99 1 900; SET seen:$word:$hex 1 EX 3500"},
	{"twenty prefixes", "CL.THROTTLE app$few:$hex 99 1 900"},
	{"long names", "CL.THROTTLE long:$hex" + strings.Repeat("x", 3000) + " 99 1 900"},
}

const (
	customers = "CL.CHECK $uuid tokens 45000; CL.CHECK $uuid tokens 45000"
	nonces    = "SET nonce:$uuid 1 EX 900"
	yearLong  = "CL.CHECK $uuid later 1"
)

// A story returns the callers who must have lost nothing.
type story struct {
	name string
	run  func(s *fullServer) *crowd
}

var stories = []story{
	{"a slow flood beside short-lived keys", func(s *fullServer) *crowd {
		c := s.fill(customers, 60)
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
		return s.add(customers, 70)
	}},
	{"growth after a flood of spent limits", func(s *fullServer) *crowd {
		s.add("CL.CHECK $uuid multi 6; CL.CHECK $uuid later 1000", 200)
		return s.add("CL.THROTTLE api:$hex 99 1 600", 70)
	}},
	{"a flood, growth, and another flood", func(s *fullServer) *crowd {
		s.add(yearLong, 150)
		c := s.add(customers, 60)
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
		s.fill("CL.CHECK $hex anon 1", 50)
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
		c := s.fill("CL.THROTTLE {acme}:$hex 99 1 86400", 70)
		s.add("SELECT 3; CL.THROTTLE {f}:$uuid 0 1 900; SELECT 0", 150)
		return c
	}},
	{"a flood of reservations", func(s *fullServer) *crowd {
		c := s.fill(customers, 55)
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
		c := s.fill(customers, 70)
		for _, i := range []int{0, 1, 2, 4, 9, 12, 6} {
			s.add(floods[i].calls, 20)
		}
		return c
	}},
	{"a flood that spends unevenly", func(s *fullServer) *crowd {
		c := s.fill(customers, 74)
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
		return s.add(customers, 60)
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
				c := s.fill(v.calls, v.share)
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
		printBesideReleases(t)
	}
	for i, cell := range append(stories, isolationCells()...) {
		if i >= len(stories) && i%7 != 0 && !harness.Heavy {
			continue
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
				lost = append(lost, cell.run(startFullServer(t, program, i)).lostPercent())
			}
			fmt.Printf("%5.1f %s\n", lost, cell.name)
		})
	}
}
