package server

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/topk"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands with which people see who is being limited, and why.

// inspect answers CL.INSPECT key max_burst count period, and CL.INSPECT key PERMITS limit: a map for
// people. It counts no token and changes nothing.
func inspect(s *Server, c *call, w *resp.Writer) {
	standing, tat, err := standingOf(s.shards.EngineOf(c.key), c)
	if err != nil {
		w.Error(c.command.errorText(err))
		return
	}
	text := func(name, value string) {
		w.BulkString(name)
		if value == "" {
			w.Null()
		} else {
			w.BulkString(value)
		}
	}
	w.Map(6)
	w.BulkString("remaining")
	w.Int(standing.Remaining)
	w.BulkString("limit")
	w.Int(standing.Limit)
	w.BulkString("owed")
	w.Int(standing.Owed)
	text("next_token_in", waitText(standing.NextNanos))
	text("full_in", waitText(standing.FullNanos))
	at := ""
	if tat != 0 {
		at = time.Unix(0, tat).UTC().Format(time.RFC3339Nano)
	}
	text("tat", at)
}

func standingOf(e *engine.Engine, c *call) (standing gcra.Standing, tatNanos int64, err error) {
	switch {
	case len(c.args) == 4 && argv.Is(c.args[2], "PERMITS"):
		var limit [1]int64
		if err = parseIntegers(c.args[3:], limit[:]); err == nil {
			standing, err = e.PermitStanding(&c.key, limit[0])
		}
		return standing, 0, err
	case len(c.args) != 5:
		return standing, 0, usage(c.command)
	}
	limit, _, err := limitOfCall(c.command, c.args)
	if err != nil {
		return standing, 0, err
	}
	return e.Standing(&c.key, &limit)
}

// waitText writes a time for people, such as 1m3.25s: to the millisecond, and never 0s for one that is still to pass. No wait is empty.
func waitText(nanos uint64) string {
	wait := time.Duration(min(nanos, math.MaxInt64))
	switch {
	case wait == 0:
		return ""
	case wait > time.Second:
		wait = wait.Round(time.Millisecond)
	}
	return wait.String()
}

// ranking is what CL.TOP is asked for.
type ranking struct {
	by         engine.Ranking
	count      int
	withScores bool
	withLimits bool
	withWaits  bool
}

// defaultTop is how many keys CL.TOP returns unless told otherwise.
const defaultTop = 10

// parseRanking reads the words after CL.TOP: [count] [DENIED|ALLOWED|COST] [WITHSCORES] [WITHLIMITS [WITHWAITS]].
func parseRanking(words [][]byte) (r ranking, err error) {
	r.count = defaultTop
	if len(words) > 0 {
		if n, isNumber := resp.ParseRedisInt(words[0]); isNumber {
			if n < 1 {
				return r, argv.ReplyError("ERR count must be at least 1")
			}
			r.count, words = int(min(n, math.MaxInt32)), words[1:]
		}
	}
	if len(words) > 0 {
		for by, name := range []string{engine.ByRefusals: "DENIED", engine.ByCalls: "ALLOWED", engine.ByTokens: "COST"} {
			if argv.Is(words[0], name) {
				r.by, words = engine.Ranking(by), words[1:]
				break
			}
		}
	}
	if len(words) > 0 && argv.Is(words[0], "WITHSCORES") {
		r.withScores, words = true, words[1:]
	}
	if len(words) > 0 && argv.Is(words[0], "WITHLIMITS") {
		if r.by != engine.ByRefusals {
			return r, argv.ReplyError("ERR WITHLIMITS needs the ranking DENIED")
		}
		r.withLimits, words = true, words[1:]
		if len(words) > 0 && argv.Is(words[0], "WITHWAITS") {
			r.withWaits, words = true, words[1:]
		}
	}
	if len(words) > 0 {
		return r, argv.ErrSyntax
	}
	return r, nil
}

// A rankedKey has the rule that has last refused it, if that is wanted and known.
type rankedKey struct {
	topk.Entry
	rule          notation.Rule
	hasRule       bool
	maxWaitMillis int64
}

func (r ranking) appendKeys(keys []rankedKey, e *engine.Engine) []rankedKey {
	for _, entry := range e.Top(r.by) {
		key := rankedKey{Entry: entry}
		if r.withLimits {
			if limit, ok := e.RefusingLimit(entry); ok {
				key.rule, key.hasRule = notation.OfLimit(limit)
				key.maxWaitMillis = e.RefusedWaitMillis(entry)
			}
		}
		keys = append(keys, key)
	}
	return keys
}

// top answers CL.TOP: keys of the selected database, those that come first with the most, as integers if the client wants them.
func top(l *loop, s *session, args [][]byte, w *resp.Writer) {
	r, err := parseRanking(args[1:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	var found []rankedKey
	for _, i := range l.server.shards.All() { // one after the other, for the figures need not be of one moment
		l.exclusively([]int{i}, func() { found = r.appendKeys(found, l.server.shards.At(i).Engine()) })
	}
	found = slices.DeleteFunc(found, func(e rankedKey) bool { return e.DB != s.db })
	slices.SortFunc(found, func(a, b rankedKey) int {
		return cmp.Or(cmp.Compare(math.Round(b.Score), math.Round(a.Score)), cmp.Compare(a.Key, b.Key))
	})
	found = found[:min(len(found), r.count)]
	perKey := 1 + count(r.withScores) + count(r.withLimits) + count(r.withWaits)
	w.Array(perKey * len(found))
	for _, e := range found {
		shown := notify.ShownKey(e.Key, l.server.config().TopKeysPrivacy)
		if e.Bytes > len(e.Key) && shown == e.Key {
			shown += notify.CutMark
		}
		w.BulkString(shown)
		if r.withScores {
			w.Int(int64(math.Round(e.Score)))
		}
		if e.hasRule {
			w.BulkString(e.rule.String())
		} else if r.withLimits {
			w.Null()
		}
		if r.withWaits {
			w.Int(e.maxWaitMillis)
		}
	}
}
