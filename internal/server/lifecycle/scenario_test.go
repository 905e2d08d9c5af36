package lifecycle

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestScenarios runs the files in testdata. A paragraph is a scenario, whose lines are:
//
//	standalone: WHAT IT SHOWS       or "cluster:"; the first line
//	at 5s                           sets the time, which begins at 1s
//	EVENT FIELD=VALUE -> OUTCOME    a field without a value is true
//	IsCopy FIELD=VALUE -> BOOL      for that link, and a maximum age of 10s
//
// An outcome lists the new role, the new phase, the actions and the error, or is "nothing". A line for
// the server log is left out. A peer is written host:port@offset, and is not online without an offset.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
			lines := strings.Split(paragraph, "\n")
			t.Run(lines[0], func(t *testing.T) { runScenario(t, lines) })
		}
	}
}

func runScenario(t *testing.T, lines []string) {
	state, now := State{InCluster: strings.HasPrefix(lines[0], "cluster:")}, time.Second
	for _, line := range lines[1:] {
		input, want, _ := strings.Cut(line, " -> ")
		var got string
		switch words := strings.Fields(input); words[0] {
		case "at":
			now = must(time.ParseDuration(words[1]))
		case "IsCopy":
			got = fmt.Sprint(state.IsCopy(now, withFields(Link{}, words[1:]).(Link), 10*time.Second))
		default:
			next, actions, err := state.Step(now, parseEvent(input))
			if broken := brokenInvariant(state, next, actions); broken != "" {
				t.Fatalf("%s: %s", input, broken)
			}
			got, state = outcome(state, next, actions, err), next
		}
		if got != want {
			t.Fatalf("%s\n got %s\nwant %s", input, got, want)
		}
	}
}

var events = []Event{
	ReplicaOf{}, ReplicaOfNoOne{}, MapChanged{}, PauseClients{}, ClientsPaused{}, ResumeClients{},
	BeginFailover{}, CheckReplicas{}, AbortFailover{}, FailoverAccepted{}, PsyncFailover{},
	Signal{}, PeersAwaited{}, RequestShutdown{}, SaveSucceeded{}, SaveFailed{}, CopySought{}, BeginTakeover{}, TakeoverEnded{},
	Stop{}, HandOverEnded{}, RedirectEnded{}, Abort{}, LoopsEnded{}, SharedShutdown{},
}

func parseEvent(text string) Event {
	words := strings.Fields(text)
	i := slices.IndexFunc(events, func(e Event) bool { return reflect.TypeOf(e).Name() == words[0] })
	return withFields(events[i], words[1:]).(Event)
}

func withFields(zero any, fields []string) any {
	filled := reflect.New(reflect.TypeOf(zero)).Elem()
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		switch to := filled.FieldByName(name).Addr().Interface().(type) {
		case *bool:
			*to = true
		case *time.Duration:
			*to = must(time.ParseDuration(value))
		case *Address:
			*to = parsePeer(value).Address
		case *[]Peer:
			for peer := range strings.SplitSeq(value, ",") {
				*to = append(*to, parsePeer(peer))
			}
		default:
			must(fmt.Sscan(value, to))
		}
	}
	return filled.Interface()
}

func parsePeer(text string) Peer {
	address, offset, isOnline := strings.Cut(text, "@")
	host, port, _ := strings.Cut(address, ":")
	return Peer{Address{host, must(strconv.Atoi(port))}, isOnline, int64(must(strconv.Atoi("0" + offset)))}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func outcome(before, after State, actions []Action, err error) string {
	var parts []string
	if after.Role != before.Role {
		parts = append(parts, "["+after.Role.String()+"]")
	}
	if after.Phase != before.Phase {
		parts = append(parts, "["+after.Phase.String()+"]")
	}
	if after.End.Saved != before.End.Saved {
		parts = append(parts, "[Saved]")
	}
	if after.DeposedAt != before.DeposedAt {
		parts = append(parts, "[Deposed]")
	}
	for _, action := range actions {
		if value := reflect.ValueOf(action); value.Kind() == reflect.Struct {
			parts = append(parts, describe(value))
		}
	}
	if err != nil {
		parts = append(parts, err.Error())
	}
	if parts == nil {
		return "nothing"
	}
	return strings.Join(parts, " ")
}

// describe returns an action with the fields that are set.
func describe(action reflect.Value) string {
	var set []string
	for _, field := range reflect.VisibleFields(action.Type()) {
		switch value := action.FieldByIndex(field.Index); {
		case field.Anonymous || value.IsZero():
		case value.Kind() == reflect.Bool:
			set = append(set, field.Name)
		default:
			set = append(set, fmt.Sprint(value))
		}
	}
	return strings.TrimSuffix(action.Type().Name()+"("+strings.Join(set, " ")+")", "()")
}
