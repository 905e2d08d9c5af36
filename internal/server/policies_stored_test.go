package server

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A history makes up what happens to the callers of a server.
type history struct {
	*rand.Rand
	lines map[string]string // the rules of the file, by their line's first two words
}

var historyLines = []string{"api rate", "api:pro rate", "api:gold rate", "api quota", "api:pro quota", "other rate", "other:gold rate"}

func (h history) anyRule(line string) string {
	if strings.HasSuffix(line, "rate") {
		return pickOf(h.Rand, "100/1h", "1000/1h", "100/1h burst 20", "10/100s burst 100", "100/100s burst 500", "300/1d")
	}
	return pickOf(h.Rand, "900/month", "900/month", "900/month@Pacific/Auckland", "900/month:11", "300/day", "500/week", "200/1h window",
		"900/30d sliding", "200/1d log", "300/1d")
}

func (h history) file() (text string) {
	for _, line := range historyLines {
		text += line + " " + h.lines[line] + "\n"
	}
	return text
}

// anyCommand returns the words of a command on a caller, whose tickets are its own.
func (h history) anyCommand(id string) []string {
	policy, tokens := pickOf(h.Rand, "api", "api", "api", "api", "api:pro", "other", "other:gold"), pickOf(h.Rand, "0", "1", "15", "90", "400")
	ticket, end := id+pickOf(h.Rand, "1", "2", "3"), pickOf(h.Rand, "", "|EX|3", "|EX|60", "|EX|86400")
	limit := pickOf(h.Rand, "rate", "quota")
	return strings.Split(pickOf(h.Rand,
		"CL.CHECK|"+id+"|"+policy+"|"+tokens, "CL.CHECK|"+id+"|"+policy+"|"+tokens, "CL.CHECK|"+id+"|api|15", "CL.USAGE|"+id,
		"CL.CHARGE|"+id+"|"+policy+"|"+pickOf(h.Rand, "", "", "-")+tokens+pickOf(h.Rand, "", "|AGO|30000"),
		pickOf(h.Rand, "CL.RESERVE|"+ticket+"|86400000|", "CL.SETTLE|"+ticket+"|1000|0|")+id+"|"+policy+"|"+tokens,
		pickOf(h.Rand, "CL.ASSIGN|"+id+"|PLAN|"+pickOf(h.Rand, "pro", "gold")+end, "CL.ASSIGN|"+id+"|LIMIT|api|"+limit+"|"+h.anyRule(limit)+end),
		pickOf(h.Rand,
			"CL.ASSIGN|"+id+"|CYCLE|"+pickOf(h.Rand, "1", "10", "11")+pickOf(h.Rand, "", "@Pacific/Kiritimati", "T18:00@America/Los_Angeles"),
			"CL.ASSIGN|"+id+"|EXTRA|api|quota|"+tokens+"|EX|900000", "CL.RESET|"+id+pickOf(h.Rand, "", "|api", "|api|quota|"+tokens),
			"CL.UNASSIGN|"+id+"|"+pickOf(h.Rand, "PLAN", "CYCLE", "LIMIT|api|"+limit, "ALL")),
	), "|")
}

// TestRepliesDependOnlyOnWhatIsStored sends one caller's commands to two servers. The second also has restarts, failovers and the
// calls of a stranger, and must give the same replies.
func TestRepliesDependOnlyOnWhatIsStored(t *testing.T) {
	parallel(t)
	for seed := range uint64(testenv.Sizes(10, 50, 1000)) {
		t.Run("seed "+strconv.FormatUint(seed, 10), func(t *testing.T) {
			h := history{rand.New(rand.NewPCG(153, seed)), map[string]string{}}
			for _, line := range historyLines {
				h.lines[line] = h.anyRule(line)
			}
			calm, troubled := startTimedServer(t, h.Rand, manualTime, h.file()), startTimedServer(t, h.Rand, manualTime, h.file())
			story := []string{h.file()}
			tell := func(format string, args ...any) { story = append(story, fmt.Sprintf(format, args...)) }
			for range 100 {
				switch roll := h.IntN(100); {
				case roll < 30:
					now := calm.now.Add(pickOf(h.Rand, time.Second, 4*time.Second, time.Minute, 20*time.Minute, 7*time.Hour, 7*24*time.Hour))
					tell("at %v", now)
					calm.setTime(now)
					troubled.setTime(now)
				case roll < 42:
					line := pickOf(h.Rand, historyLines...)
					h.lines[line] = h.anyRule(line)
					tell("edit: %s %s", line, h.lines[line])
					calm.load(h.file())
					troubled.load(h.file())
					if h.IntN(2) == 0 {
						calm.setTime(calm.now.Add(10 * time.Second))
						troubled.setTime(calm.now)
					}
				}
				switch roll := h.IntN(100); {
				case roll < 2:
					tell("restart")
					troubled.restart()
				case roll < 3:
					tell("failover")
					troubled.failOver()
				case roll < 40:
					troubled.client.do(h.anyCommand("stranger")...)
				}
				words := h.anyCommand("acme")
				tell("%q", words)
				if want, got := calm.client.do(words...), troubled.client.do(words...); got != want {
					t.Fatalf("%s\n got %s\nwant %s", strings.Join(story, "\n"), got, want)
				}
			}
		})
	}
}
