package verdict

import (
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A Wording has what differs between the terminal and the console's page.
type Wording struct {
	Now                   time.Time // by the server's clock
	Caller                string    // the word for one
	OpenQuote, CloseQuote string
	Moment                func(at time.Time) string // writes a date with its time of day
}

// ForTerminal returns the wording of cellserver usage. It writes dates in now's zone.
func ForTerminal(now time.Time) Wording {
	return Wording{Now: now, Caller: "caller", OpenQuote: `"`, CloseQuote: `"`, Moment: func(at time.Time) string {
		layout := "Mon 2 Jan, 15:04 MST"
		if at.Sub(now) > 300*24*time.Hour {
			layout = "Mon 2 Jan 2006, 15:04 MST"
		}
		return at.In(now.Location()).Round(time.Minute).Format(layout)
	}}
}

func (w Wording) quote(name string) string { return w.OpenQuote + name + w.CloseQuote }

// after does without time.Duration, which ends at 292 years.
func (w Wording) after(millis int64) string {
	return w.Moment(time.UnixMilli(w.Now.UnixMilli() + millis))
}

// When says when a wait that begins now is over. It gives the date of a long one.
func (w Wording) When(millis int64) string {
	if millis < 120_000 {
		return "in " + describe.Wait(millis)
	}
	return "in " + describe.Wait(millis) + ", on " + w.after(millis)
}

// Until is When for a state that lasts so long.
func (w Wording) Until(millis int64) string {
	return "until " + w.after(millis) + " (" + describe.Wait(millis) + " from now)"
}

// PassAgain is the sentence for a reply's time until a retry, which is negative for never.
func (w Wording) PassAgain(millis int64) string {
	if millis < 0 {
		return "Waiting will not help."
	}
	return "Calls pass again " + w.When(millis) + "."
}
