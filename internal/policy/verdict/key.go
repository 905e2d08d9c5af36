package verdict

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A Key is one of CL.THROTTLE and its relatives.
type Key struct {
	Verdict
	Refusals      int64     `json:"refusals"`           // in the last few minutes
	MaxWaitMillis int64     `json:"-"`                  // of the last refused call, if that was CL.SCHEDULE
	Standing      *Standing `json:"standing,omitempty"` // nil unless its limit is known
}

// A KeyLimit is a limit by which to judge a key, since a key does not store its own.
type KeyLimit struct {
	Arguments []string `json:"arguments"` // of CL.INSPECT
	Text      string   `json:"text"`
}

// A Standing is how a key stands under a limit.
type Standing struct {
	Rule             string `json:"rule"`
	Limit            int64  `json:"limit"`
	Used             int64  `json:"used"`
	Remaining        int64  `json:"remaining"`
	RetryAfterMillis int64  `json:"retry_after_ms"` // -1 if a call passes, or never will
	ResetAfterMillis int64  `json:"reset_after_ms"`
}

// Judge sets the Verdict and the Standing for a call that costs 1, by the reply to CL.INSPECT with a limit.
func (k *Key) Judge(fields map[string]any, limit KeyLimit, w Wording) {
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
	s := &Standing{Rule: limit.Text, Limit: number("limit"), Remaining: number("remaining"), RetryAfterMillis: -1, ResetAfterMillis: max(0, millis("full_in"))}
	s.Used = s.Limit - s.Remaining + number("owed")
	k.Standing, k.Verdict = s, Verdict{NextCall: Passes, Title: "The next call passes", Reasons: []string{}}
	if s.Remaining <= 0 {
		s.RetryAfterMillis = millis("next_token_in")
		k.Verdict = Verdict{NextCall: Refused, Title: "The next call is refused", Reasons: []string{w.PassAgain(s.RetryAfterMillis)}}
		_, notBucket := strconv.Atoi(limit.Arguments[0])
		if notBucket == nil && s.RetryAfterMillis > 0 {
			k.allowForWaiting(w)
		}
	}
}

// allowForWaiting corrects the verdict on an empty bucket, in which CL.SCHEDULE can still book a turn.
func (k *Key) allowForWaiting(w Wording) {
	wait := k.Standing.RetryAfterMillis
	switch {
	case k.MaxWaitMillis == 0 && k.Refusals > 0:
		return
	case k.MaxWaitMillis == 0:
		k.Reasons = append(k.Reasons, "CL.SCHEDULE would book a turn if it may wait that long.")
		return
	case wait <= k.MaxWaitMillis:
		k.Standing.RetryAfterMillis = -1
		k.Verdict = Verdict{NextCall: Passes, Title: "The next call books a turn", Reasons: []string{"That turn comes " + w.When(wait) + "."}}
	default:
		k.Standing.RetryAfterMillis = wait - k.MaxWaitMillis
		k.Reasons = []string{w.PassAgain(k.Standing.RetryAfterMillis)}
	}
	k.Reasons = append(k.Reasons, "The last refused call was CL.SCHEDULE with a wait of up to "+describe.Wait(k.MaxWaitMillis)+".")
}
