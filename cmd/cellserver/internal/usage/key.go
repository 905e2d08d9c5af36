package usage

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A key is one of CL.THROTTLE and its relatives.
type key struct {
	verdict.Verdict
	Kind     describe.Kind `json:"kind"`
	Refusals int64         `json:"refusals"`
	Standing *standing     `json:"standing,omitempty"` // nil unless its limit is known

	maxWaitMillis int64 // of the last refused call, if that was CL.SCHEDULE
}

// A standing is how a key stands under a limit.
type standing struct {
	Rule             string `json:"rule"`
	Limit            int64  `json:"limit"`
	Used             int64  `json:"used"`
	Remaining        int64  `json:"remaining"`
	RetryAfterMillis int64  `json:"retry_after_ms"` // -1 if a call passes, or never will
	ResetAfterMillis int64  `json:"reset_after_ms"`
}

type keyLimit struct {
	arguments    []string // of CL.INSPECT
	text, origin string
}

func (k *key) isKnown() bool { return k.Kind != describe.KindNone || k.Refusals > 0 }

func (l *lookup) inspect(limit ...string) (map[string]any, error) {
	reply, err := l.do("CL.INSPECT", limit...)
	fields, _ := reply.(map[string]any)
	return fields, err
}

func (l *lookup) readKey() (*key, error) {
	kind, _, err := describe.FindKind(l.inspect)
	if err != nil {
		return nil, err
	}
	return &key{Kind: kind}, nil
}

// judgeKey goes by the given limit, or if that is nil, by the one that has last refused the key.
func (l *lookup) judgeKey(k *key, given *keyLimit) error {
	limit, rule := given, ""
	for _, ranked := range l.refused {
		if ranked.Name == describe.Name(l.name) && ranked.Inexact == "" {
			k.Refusals, rule, k.maxWaitMillis = *ranked.Score, ranked.Rule, ranked.MaxWaitMillis
		}
	}
	if arguments, text, err := describe.InspectRankedRule(rule); err == nil && given == nil {
		limit = &keyLimit{arguments, text, "that last refused this key"}
	}
	k.Verdict = verdictWithoutLimit(k.Kind)
	if parsed, err := notation.ParseInPolicy(rule); err == nil && parsed.Count == 0 {
		k.Verdict = verdict.Verdict{NextCall: verdict.Refused, Title: "The next call is refused, if its limit is still 0"}
	}
	if limit != nil {
		fields, err := l.inspect(limit.arguments...)
		switch {
		case err == nil:
			k.judge(fields, limit, l.words)
		case remote.Code(err) != "WRONGTYPE":
			return err
		case given != nil:
			return errors.New("--limit is of another algorithm than the key")
		}
	}
	if k.Refusals > 0 {
		k.Reasons = append(k.Reasons, "It was refused about "+describe.Plural(k.Refusals, "time")+" in the last few minutes.")
	}
	if k.Standing == nil && rule != "" {
		k.Reasons = append(k.Reasons, "The limit was then "+rule+".")
	}
	return nil
}

func verdictWithoutLimit(kind describe.Kind) verdict.Verdict {
	switch kind {
	case describe.KindNone:
		return verdict.Verdict{NextCall: verdict.Unknown, Title: "No key of this name was found", Reasons: []string{
			"A key exists only while some of its limit is used. Either all of it is free, or the name is another: prefixes, capitals and spaces count.",
		}}
	case describe.KindString:
		return verdict.Verdict{NextCall: verdict.Unknown, Title: "It holds a plain string", Reasons: []string{"If your application counts with it, as with INCR, only the application knows the limit."}}
	}
	example := map[describe.Kind]string{
		describe.KindTimestamp: "15 30 60", describe.KindSliding: "100/1m sliding", describe.KindLog: "5/15m log", describe.KindPermits: "permits 5",
	}[kind]
	return verdict.Verdict{NextCall: verdict.Unknown, Title: "This key is in use", Reasons: []string{
		fmt.Sprintf("A key does not store its limit. To see whether its next call passes, give the limit that your application sends, as in --limit %q.", example),
	}}
}

// judge reads a reply of CL.INSPECT.
func (k *key) judge(fields map[string]any, limit *keyLimit, w verdict.Wording) {
	number := func(name string) int64 {
		n, _ := fields[name].(int64)
		return n
	}
	millis := func(name string) int64 {
		text, _ := fields[name].(string)
		wait, err := time.ParseDuration(text)
		if err != nil {
			return -1
		}
		return max(1, wait.Milliseconds())
	}
	s := &standing{Rule: limit.text, Limit: number("limit"), Remaining: number("remaining"), RetryAfterMillis: -1, ResetAfterMillis: max(0, millis("full_in"))}
	s.Used = s.Limit - s.Remaining + number("owed")
	k.Standing, k.Verdict = s, verdict.Verdict{NextCall: verdict.Passes, Title: "The next call passes", Reasons: []string{}}
	if s.Remaining <= 0 {
		s.RetryAfterMillis = millis("next_token_in")
		k.Verdict = verdict.Verdict{NextCall: verdict.Refused, Title: "The next call is refused", Reasons: []string{w.PassAgain(s.RetryAfterMillis)}}
		_, notBucket := strconv.Atoi(limit.arguments[0])
		if notBucket == nil && s.RetryAfterMillis > 0 {
			k.allowForWaiting(w)
		}
	}
	if k.Refusals > 0 { // the refused calls may have had another cost or limit
		k.Reasons = append(k.Reasons, "This assumes a cost of 1 and the limit "+limit.origin+".")
	}
}

// allowForWaiting corrects the verdict on an empty bucket, in which CL.SCHEDULE can still book a turn.
func (k *key) allowForWaiting(w verdict.Wording) {
	wait := k.Standing.RetryAfterMillis
	switch {
	case k.maxWaitMillis == 0 && k.Refusals > 0:
		return
	case k.maxWaitMillis == 0:
		k.Reasons = append(k.Reasons, "CL.SCHEDULE would book a turn if it may wait that long.")
		return
	case wait <= k.maxWaitMillis:
		k.Standing.RetryAfterMillis = -1
		k.Verdict = verdict.Verdict{NextCall: verdict.Passes, Title: "The next call books a turn", Reasons: []string{"That turn comes " + w.When(wait) + "."}}
	default:
		k.Standing.RetryAfterMillis = wait - k.maxWaitMillis
		k.Reasons = []string{w.PassAgain(k.Standing.RetryAfterMillis)}
	}
	k.Reasons = append(k.Reasons, "The last refused call was CL.SCHEDULE with a wait of up to "+describe.Wait(k.maxWaitMillis)+".")
}
