package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file has floods on short limits, for which long ones have left little memory.

var sharingPolicies = []string{config.VolatileShort, "volatile-ttl"}

// startBesideBudgets starts a server with so many bytes for keys, and fills it with budgets up to a share of maxmemory.
func startBesideBudgets(t *testing.T, policy string, shards int, room, percent int64) (r *floodRun, budgets int) {
	const policies = "login tries 5/15m log\nsearch hour 100/1h sliding\ntokens month 1000000/month\n"
	r = startFloodRun(t, policyFileWith(t, policies, func(c *Config) { c.Shards, c.MaxMemoryPolicy = shards, policy }))
	r.setRoom(room)
	most := r.s.config().MaxMemoryBytes
	for ; r.s.maxmemory.UsedBytes()-r.s.clientMemory() < most*percent/100; budgets += 50 {
		repeatCalls(t, r.c, budgets, budgets+50, "CL.CHECK #"+strings.Repeat("c", 100)+" tokens 500000")
	}
	return r, budgets
}

// countReplies makes a call for each of some callers, and returns how many replies have a prefix.
func (r *floodRun) countReplies(call string, callers int, prefix string) (n int) {
	var calls strings.Builder
	for caller := range callers {
		calls.WriteString(strings.ReplaceAll(call, "#", fmt.Sprint(caller)) + "\r\n")
	}
	for r.c.send(calls.String()); callers > 0; callers-- {
		if strings.HasPrefix(r.c.reply(), prefix) {
			n++
		}
	}
	return n
}

// TestLockedOutCallersStayLockedOut: they call while new keys take less than 1/256 of the memory. Now and then a
// client's buffers take 2% of it, and the first shard that notices evicts much of its part of the limit.
func TestLockedOutCallersStayLockedOut(t *testing.T) {
	parallel(t)
	const callers, nameBytes = 100, 100
	room := testenv.Size[int64](4<<20, 14<<20)
	pause := int(room / 256 / nameBytes / 3) // in names, of which the shards get unequal parts by chance
	for i, policy := range sharingPolicies {
		for j, tries := range []int{5, 1, 6} {
			t.Run(fmt.Sprint(policy, "/tries=", tries), func(t *testing.T) {
				if i+j > 0 {
					testenv.SkipUnlessAll(t)
				}
				r, _ := startBesideBudgets(t, policy, 8, room, 91)
				most, greedy, allowed := r.s.config().MaxMemoryBytes, dial(t, r.s), 0
				repeatCalls(t, r.c, 0, callers, "CL.CHECK locked# login 5")
				for round := range 250 {
					greedy.run("MULTI")
					for n := int64(0); round%20 == 19 && n < most/50; n += 5000 {
						greedy.do("ECHO", strings.Repeat("x", 5000))
					}
					repeatCalls(t, r.c, round*pause, round*pause+pause, slices.Repeat([]string{"CL.CHECK f# login 1"}, tries)...)
					greedy.run("DISCARD")
					allowed += callers - r.countReplies("CL.CHECK locked# login 1", callers, "[1 ")
					if used := r.s.maxmemory.UsedBytes(); used > mostWhileWaiting(most) {
						t.Fatalf("%d of %d bytes are in use", used, most)
					}
				}
				if evicted := r.count("evicted_keys"); allowed > 0 || evicted < 50*pause {
					t.Errorf("%d calls of locked-out callers were allowed, want none; %d keys were evicted", allowed, evicted)
				}
			})
		}
	}
}

// TestShortLimitOutlastsAFloodOnAnother: its callers do not call again. The flood's keys live for over an hour,
// which gives them no greater share, and have spent much, which makes them no budgets.
func TestShortLimitOutlastsAFloodOnAnother(t *testing.T) {
	parallel(t)
	for _, shards := range []int{4, 1}[:testenv.Sizes(1, 2, 2)] {
		r, budgets := startBesideBudgets(t, config.VolatileShort, shards, 2<<20, 92)
		most, callers := r.s.config().MaxMemoryBytes, 0
		for free := most - r.s.maxmemory.UsedBytes(); r.s.maxmemory.UsedBytes()-r.s.clientMemory()-r.s.maxmemory.KeptBytes() < free*3/10; callers += 10 {
			repeatCalls(t, r.c, callers, callers+10, "CL.CHECK locked# login 5")
		}
		for names := 0; names < int(most/300); names += 50 {
			repeatCalls(t, r.c, names, names+50, "CL.CHECK f# search 100")
		}
		r.c.expect("CONFIG SET maxmemory 0", "OK") // the proof's buffers take memory too
		locked := r.countReplies("CL.CHECK locked# login 0", callers, "[1 ")
		if evicted, lost := r.count("evicted_keys"), r.count("evicted_budgets"); locked != callers || evicted == 0 || lost > 0 {
			t.Errorf("%d shards: %d of %d callers are still locked out; %d keys and %d budgets were evicted", shards, locked, callers, evicted, lost)
		}
		if left := strings.Count(r.c.run("KEYS *:tokens:*"), "cl:{"); left != budgets {
			t.Errorf("%d shards: %d of %d budgets are left", shards, left, budgets)
		}
	}
}

// TestPlainCountersFareAlike: a number may be what is spent or what is left, so the oldest keys go first.
// Callers who keep calling stay, and so do recent ones.
func TestPlainCountersFareAlike(t *testing.T) {
	parallel(t)
	const callers, rounds, names = 50, 200, 100
	for i, policy := range sharingPolicies {
		for j, test := range []struct{ name, usedUp, usedOnce, value string }{
			{"tokens left", "SETEX k:# 900 0", "SETEX k:# 900 4", `"0"`},
			{"DECRBY", "SET k:# 1000 EX 900; DECRBY k:# 995", "SET k:# 1000 EX 900; DECRBY k:# 1", `"5"`},
			{"INCRBY", "INCRBY k:# 995; EXPIRE k:# 900", "INCR k:#; EXPIRE k:# 900", `"995"`},
		} {
			t.Run(policy+"/"+test.name, func(t *testing.T) {
				if i+j > 0 {
					testenv.SkipUnlessAll(t)
				}
				r, _ := startBesideBudgets(t, policy, 1, 300<<10, 0)
				repeatCalls(t, r.c, 0, callers, strings.Split(test.usedUp, ";")...)
				const silent = 100_000 // the first of the callers who come late, and do not call again
				for round := range rounds {
					setTime(r.s, manualTime.Add(time.Duration(round)*3*time.Second))
					if round == rounds-25 {
						repeatCalls(t, r.c, silent, silent+callers, strings.Split(test.usedUp, ";")...)
					}
					repeatCalls(t, r.c, 200_000+round*names, 200_000+(round+1)*names, strings.Split(test.usedOnce, ";")...)
					if n := r.countReplies("GET k:#", callers, test.value); n != callers {
						t.Fatalf("%d of %d callers who keep calling have their keys in round %d", n, callers, round)
					}
				}
				left := 0
				for n := range callers {
					if r.c.run(fmt.Sprint("GET k:", silent+n)) == test.value {
						left++
					}
				}
				if evicted := r.count("evicted_keys"); left != callers || evicted < rounds*names/2 {
					t.Errorf("%d of %d recent callers have their keys; %d keys were evicted", left, callers, evicted)
				}
			})
		}
	}
}
