package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	aofBytesColumn = "AOF bytes a call"
	longestColumn  = "longest wait, CPU ms"

	growthPolicies = "tokens month 1000000000000/month\nlogin tries 5/15m log ban 1h\nstreams open 1000 concurrent lease 1h\n"
	reserveInOrg   = "CL.RESERVE t# 86400000 {acme}member# tokens 1 acme tokens 5"
	otherCall      = "CL.CHECK other tokens 1" // of the caller whose waits are measured
)

// A growthCase is something that a server can have much of, and the commands whose cost could grow with it.
// A semicolon parts the commands of one call, and # stands for the number of the call.
type growthCase struct {
	name, what string
	sizes      func(keys int) []int
	fill       string
	calls      []string
}

func upTo(most int) []int  { return []int{max(1, most/100), max(2, most/10), most} }
func nearlyFull(int) []int { return []int{10, 100, 990} }

var growthCases = []growthCase{
	{"tickets", "open tickets of the organisation", func(keys int) []int { return append([]int{0}, upTo(keys)...) }, reserveInOrg, []string{
		"CL.CHECK {acme}user tokens 1", "CL.USAGE {acme}user", "CL.RESET {acme}user login", "CL.CHARGE acme tokens 1",
		"CL.MCHECK {acme}user tokens 1 acme tokens 1",
		"CL.RESERVE r# 60000 {acme}user tokens 2 acme tokens 2; CL.SETTLE r# 1 0 {acme}user tokens 1 acme tokens 1",
	}},
	{"callers", "other callers, each with a rule of its own", func(keys int) []int { return upTo(keys / 10) },
		"CL.ASSIGN c# LIMIT tokens month 1#/2400h; CL.CHECK c# tokens 1#", []string{
			"CL.CHECK user tokens 1", "CL.USAGE user", "CL.RESET user login", "CL.CHECK user tokens 1; CL.RESET user",
			"CL.ASSIGN user CYCLE 15; CL.UNASSIGN user CYCLE", "CL.SCAN 0 BLOCKED", "CL.POLICY LIST",
		}},
	{"keys", "other keys", upTo, "CL.THROTTLE key# 0 1 86400", []string{
		"CL.THROTTLE a# 999 1 3600", "CL.PROBE a# 999 1 3600", "CL.TAKE a# 999 1 3600 1", "CL.DEBIT a# 999 1 3600 1",
		"CL.SCHEDULE a# 999 1 3600 1 0", "CL.MTHROTTLE a# 999 1 3600 1 b# SLIDING 999 3600 1", "CL.INSPECT a# 999 1 3600", "CL.TOP",
	}},
	{"places", "places in use", nearlyFull, "CL.RESERVE t# 86400000 acme streams 1; CL.ACQUIRE permits 1000 3600000 h#", []string{
		"CL.RESERVE r# 60000 acme streams 1; CL.SETTLE r# 1 0 acme streams 1",
		"CL.ACQUIRE permits 1000 60000 own; CL.RELEASE permits own", "CL.RENEW permits 3600000 h0",
	}},
	{"log", "calls in the log", nearlyFull, "CL.THROTTLE log LOG 1000 3600", []string{
		"CL.THROTTLE log LOG 1000 3600; CL.DEBIT log LOG 1000 3600 -1",
	}},
}

const waitsRow = "waits"

func defineGrowth(p *plan, flags *flag.FlagSet) {
	for _, c := range growthCases {
		p.rows = append(p.rows, c.name)
	}
	p.rows = append(p.rows, waitsRow)
	defineNames(flags, &p.rows, "rows", slices.Clone(p.rows))
}

// costsAsItGrows measures commands beside 1, 10 and 100 times as much of what could slow them.
func (b *bench) costsAsItGrows(ctx context.Context) error {
	for _, c := range growthCases {
		if !slices.Contains(b.rows, c.name) {
			continue
		}
		if err := b.measureGrowth(ctx, c); err != nil {
			return err
		}
	}
	if !slices.Contains(b.rows, waitsRow) {
		return nil
	}
	return b.measureWaits(ctx)
}

func (b *bench) startGrown(ctx context.Context, fill string, size int, d deployment) (*server, error) {
	c := contender{kind: cellserver, deployment: d, policies: growthPolicies, options: []string{"--loglevel", "warning"}}
	s, err := b.start(ctx, fmt.Sprint("the server with ", size), c)
	if err != nil {
		return nil, err
	}
	_, err = s.repeat(ctx, fill, func(calls int) int { return min(256, size-calls) })
	return s, err
}

func (b *bench) measureGrowth(ctx context.Context, c growthCase) error {
	t := &table{title: "By the number of " + c.what, columns: []string{cpuColumn, aofBytesColumn}, compared: 1}
	sizes := c.sizes(b.keys)
	var servers []*server
	for _, size := range sizes {
		s, err := b.startGrown(ctx, c.fill, size, deployment{saving: everyCall, noRewrites: true})
		if err != nil {
			return err
		}
		defer s.remove()
		servers = append(servers, s)
	}
	for _, call := range c.calls {
		for i, s := range servers {
			turn := func(ctx context.Context) (figures, error) { return s.costOfCall(ctx, call, b.length) }
			t.add(fmt.Sprint(call, " at ", sizes[i]), turn, fmt.Sprint(call, " at ", sizes[0]))
		}
	}
	return b.compare(ctx, t, b.rounds)
}

// costOfCall repeats a call for some time, in pipelines of 16.
func (s *server) costOfCall(ctx context.Context, call string, length time.Duration) (figures, error) {
	bytesBefore, err1 := s.info(ctx, "persistence", "aof_current_size")
	cpuBefore, err2 := cpuTime(s.process)
	end := time.Now().Add(length)
	calls, err3 := s.repeat(ctx, call, func(calls int) int {
		if calls > 0 && time.Now().After(end) {
			return 0
		}
		return 16
	})
	cpu, err4 := cpuTime(s.process)
	bytes, err5 := s.info(ctx, "persistence", "aof_current_size")
	return figures{cpuColumn: micros(cpu-cpuBefore) / float64(calls), aofBytesColumn: (bytes - bytesBefore) / float64(calls)},
		errors.Join(err1, err2, err3, err4, err5)
}

// repeat makes a call in pipelines, for as long as next gives them a length, and returns the number of calls.
func (s *server) repeat(ctx context.Context, call string, next func(calls int) int) (calls int, err error) {
	return s.repeatExcusing(ctx, call, next, func(error) bool { return false })
}

// repeatExcusing is repeat, but goes on after an error reply that is excused.
func (s *server) repeatExcusing(
	ctx context.Context, call string, next func(calls int) int, isExcused func(reply error) bool,
) (calls int, err error) {
	c, err := respclient.Dial(ctx, testenv.Address(s.port))
	if err != nil {
		return 0, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	commands := strings.Split(call, ";")
	for n := next(0); n > 0; n = next(calls) {
		var pipeline []byte
		for range n {
			for _, command := range commands {
				pipeline = respclient.Append(pipeline, strings.Fields(strings.ReplaceAll(command, "#", strconv.Itoa(calls)))...)
			}
			calls++
		}
		if _, err := c.Write(pipeline); err != nil {
			return 0, err
		}
		for range n * len(commands) {
			reply, err := respclient.Read(c.In)
			if refusal := reply.Err(); err == nil && refusal != nil && !isExcused(refusal) {
				err = refusal
			}
			if err != nil {
				return 0, fmt.Errorf("%s: %w", call, err)
			}
		}
	}
	return calls, nil
}

// measureWaits measures how long a command on an organisation with many tickets holds up another caller.
func (b *bench) measureWaits(ctx context.Context) error {
	s, err := b.startGrown(ctx, reserveInOrg, b.keys, deployment{})
	if err != nil {
		return err
	}
	t := &table{title: fmt.Sprint("An organisation with ", b.keys, " open tickets"), columns: []string{longestColumn, "ms in all"}}
	for _, call := range []string{
		"CL.CHARGE acme tokens 1; CL.USAGE acme", "CL.CHARGE acme tokens 1; CL.RESET acme",
		"CL.ASSIGN acme CYCLE 15; CL.UNASSIGN acme ALL", "CL.SCAN 0 USED 80 COUNT 10000",
	} {
		t.add(call, func(ctx context.Context) (figures, error) { return s.longestWait(ctx, call) })
	}
	return b.compare(ctx, t, b.rounds)
}

// longestWait makes a call once, while another caller makes one decision after the other.
func (s *server) longestWait(ctx context.Context, call string) (figures, error) {
	return s.longestWaitDuring(ctx, func() error {
		_, err := s.repeat(ctx, call, func(calls int) int { return 1 - calls })
		return err
	})
}

func (s *server) longestWaitDuring(ctx context.Context, work func() error) (figures, error) {
	var longest, before time.Duration
	var began, replied time.Time
	var cpuErr error
	done := make(chan error, 1)
	_, err := s.repeat(ctx, otherCall, func(calls int) int {
		now, err := cpuClock(s.command.Process.Pid)
		if calls == 0 {
			began, before = time.Now(), now
			go func() { done <- work() }()
		}
		longest = max(longest, min(now-before, time.Since(replied)))
		before, replied, cpuErr = now, time.Now(), cmp.Or(cpuErr, err)
		return 1 - len(done)
	})
	if err != nil {
		return nil, err
	}
	return figures{longestColumn: micros(longest) / 1000, "ms in all": micros(time.Since(began)) / 1000}, errors.Join(<-done, cpuErr)
}
