package verdict

import (
	"strings"
	"testing"
	"time"
)

func TestJudgeKey(t *testing.T) {
	bucket, log := KeyLimit{Arguments: []string{"4", "1", "60"}}, KeyLimit{Arguments: []string{"LOG", "5", "60"}}
	for name, row := range map[string]struct {
		key            Key
		limit          KeyLimit
		remaining      int64
		next, sentence string
		retryMillis    int64
	}{
		"a token is left":        {Key{}, bucket, 1, Passes, "The next call passes", -1},
		"refused":                {Key{Refusals: 1}, bucket, 0, Refused, "Calls pass again in 30 seconds.", 30_000},
		"empty, and not refused": {Key{}, bucket, 0, Refused, "CL.SCHEDULE would book a turn", 30_000},
		"a turn within the wait": {Key{Refusals: 1, MaxWaitMillis: 30_000}, bucket, 0, Passes, "That turn comes in 30 seconds.", -1},
		"a turn beyond the wait": {Key{Refusals: 1, MaxWaitMillis: 20_000}, bucket, 0, Refused, "Calls pass again in 10 seconds.", 10_000},
		"a log has no turns":     {Key{Refusals: 1, MaxWaitMillis: 30_000}, log, 0, Refused, "Calls pass again in 30 seconds.", 30_000},
	} {
		k := row.key
		k.Judge(map[string]any{"limit": int64(5), "remaining": row.remaining, "owed": int64(2), "next_token_in": "30s"}, row.limit, ForTerminal(time.Unix(0, 0)))
		text := k.Title + " " + strings.Join(k.Reasons, " ")
		if k.NextCall != row.next || !strings.Contains(text, row.sentence) || k.Standing.RetryAfterMillis != row.retryMillis || k.Standing.Used != 7-row.remaining {
			t.Errorf("%s: %s, %q, %+v", name, k.NextCall, text, *k.Standing)
		}
	}
}
