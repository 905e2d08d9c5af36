package usage

import (
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

type key struct {
	verdict.Key
	Kind describe.Kind `json:"kind"`
}

type keyLimit struct {
	verdict.KeyLimit
	origin string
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
			k.Refusals, rule, k.MaxWaitMillis = *ranked.Score, ranked.Rule, ranked.MaxWaitMillis
		}
	}
	if arguments, text, err := describe.InspectRankedRule(rule); err == nil && given == nil {
		limit = &keyLimit{verdict.KeyLimit{Arguments: arguments, Text: text}, "that last refused this key"}
	}
	k.Verdict = verdictWithoutLimit(k.Kind)
	if parsed, err := notation.ParseInPolicy(rule); err == nil && parsed.Count == 0 {
		k.Verdict = verdict.Verdict{NextCall: verdict.Refused, Title: "The next call is refused, if its limit is still 0"}
	}
	if limit != nil {
		fields, err := l.inspect(limit.Arguments...)
		switch {
		case err == nil:
			k.Judge(fields, limit.KeyLimit, l.words)
			if k.Refusals > 0 { // the refused calls may have had another cost or limit
				k.Reasons = append(k.Reasons, "This assumes a cost of 1 and the limit "+limit.origin+".")
			}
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
