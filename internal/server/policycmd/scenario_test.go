package policycmd

import (
	"bufio"
	"bytes"
	"encoding/csv"
	goflag "flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/resp"
)

var update = goflag.Bool("update", false, "write what the scenarios print into testdata")

// TestScenarios runs the scripts in testdata, on one shard, on several and as a node of a cluster, which
// must all print the same. What a line prints stands indented below it, so a change of behaviour is a diff.
//
//	| api minute 100/1m         a line of the policy file, which the next other line loads
//	at 1.5s                     the time, since the last hour of January 2026 began
//	check ... | reserve ...     a command without CL., whose arguments may be "quoted"
//	usage ID POLICY             what CL.USAGE says of each limit
//	assignments ID              what it says of each assignment
//	warnings                    what the log has warned of since the last such line
//	keys                        all keys, those of tickets by their state
//	set KEY VALUE               store a string
//	store KEY TAT               store a counter, as a load or a master does
//	scan FILTER                 whom a whole CL.SCAN lists
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			for _, shards := range []*shard.Set{shard.New(1), shard.New(7), shard.NewForSlots(3)} {
				want, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				got := newScenario(t, shards).runAll(string(want))
				if *update && shards.Count() == 1 {
					if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
						t.Fatal(err)
					}
				} else if got != string(want) {
					t.Fatalf("with %d shards, the scenario now prints:\n%s", shards.Count(), got)
				}
			}
		})
	}
}

var start = time.Date(2026, 1, 31, 23, 0, 0, 0, time.UTC)

type scenario struct {
	t       testing.TB
	service *Service
	shards  *shard.Set
	logged  func() string
	read    int // bytes of the log
}

func newScenario(t testing.TB, shards *shard.Set) *scenario {
	log, logged := unittest.Log(t)
	shards = shards.ForPolicies()
	service, err := New("", shards, log, shards.At(0).Engine().Now)
	if err != nil {
		t.Fatal(err)
	}
	service.path = filepath.Join(t.TempDir(), "policies.conf")
	shards.Advance(start.UnixNano())
	return &scenario{t: t, service: service, shards: shards, logged: logged}
}

func (s *scenario) Who() (user, address string) { return "default", "a scenario" }

func (s *scenario) load(file string) error {
	if err := os.WriteFile(s.service.path, []byte(file), 0o644); err != nil {
		s.t.Fatal(err)
	}
	return s.service.Reload()
}

func (s *scenario) runAll(script string) string {
	var out, file strings.Builder
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, "  ") {
			continue // printed by an earlier run
		}
		if text, inFile := strings.CutPrefix(line, "|"); inFile {
			file.WriteString(text)
		} else if file.Len() > 0 {
			if err := s.load(file.String()); err != nil {
				fmt.Fprintln(&out, " ", strings.Replace(err.Error(), s.service.path, "file", 1))
			}
			file.Reset()
		}
		if out.WriteString(line); strings.ContainsAny(line[:1], "|#\n") {
			continue
		}
		words := csv.NewReader(strings.NewReader(line))
		words.Comma = ' '
		args, err := words.Read()
		if err != nil {
			s.t.Fatal(err)
		}
		for _, printed := range s.run(args) {
			fmt.Fprintln(&out, " ", printed)
		}
	}
	return out.String()
}

func (s *scenario) run(args []string) (printed []string) {
	switch args[0] {
	case "at":
		since, err := time.ParseDuration(args[1])
		if err != nil {
			s.t.Fatal(err)
		}
		s.shards.Advance(start.Add(since).UnixNano())
		return nil
	case "set":
		key := s.shards.Key(0, []byte(args[1]))
		s.shards.EngineOf(key).StoreString(key, []byte(args[2]), engine.NoExpiry)
		return nil
	case "store":
		tat, err := strconv.ParseInt(args[2], 10, 64)
		if err != nil {
			s.t.Fatal(err)
		}
		key := s.shards.Key(0, []byte(args[1]))
		s.shards.EngineOf(key).Store(key, tat)
		return nil
	case "scan":
		return s.scan(args[1:])
	case "keys":
		return s.keys()
	case "assignments":
		return describeAssignments(s.do("usage", args[1]))
	case "warnings":
		return s.warnings()
	}
	switch reply := s.do(args...); {
	case len(reply.Elements) == 0:
		return []string{reply.String()}
	case args[0] == "usage":
		return describeUsages(reply)
	default:
		return describeDecision(reply)
	}
}

var verbs = map[string]Verb{"mcheck": MCheck, "reserve": Reserve, "settle": Settle}

// do runs a command as a loop does.
func (s *scenario) do(words ...string) respclient.Reply {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	out, verb := resp.Writer{Version: 2}, verbs[words[0]]
	call := Call{Key: s.shards.Key(0, args[max(1, verb)]), Args: args, Client: s}
	var err error
	if verb != 0 {
		err = s.service.Triples(verb, call, &out)
	} else {
		err = map[string]func(Call, *resp.Writer) error{
			"check": s.service.Check, "charge": s.service.Charge, "usage": s.service.Usage,
			"assign": s.service.Assign, "unassign": s.service.Unassign, "reset": s.service.Reset,
		}[words[0]](call, &out)
	}
	if err != nil {
		out.Buf = nil
		out.Error(err.Error())
	}
	s.service.CloseRecords(true)
	reply, err := respclient.Read(bufio.NewReader(bytes.NewReader(out.Buf)))
	if err != nil {
		s.t.Fatalf("%q: %v", out.Buf, err)
	}
	return reply
}

func (s *scenario) scan(filter []string) (ids []string) {
	scan, err := s.service.NewScan(0, bytes.Fields([]byte(strings.Join(filter, " "))), func(id []byte) { ids = append(ids, string(id)) })
	if err != nil {
		s.t.Fatal(err)
	}
	for _, i := range s.shards.All() {
		for cursor := scan.Step(i, 0); cursor != 0; {
			cursor = scan.Step(i, cursor)
		}
	}
	slices.Sort(ids)
	return ids
}

func (s *scenario) keys() (keys []string) {
	for _, i := range s.shards.All() {
		enginetest.Each(s.shards.At(i).Engine(), 0, func(key []byte, v engine.Value) {
			name := string(key)
			if isTicket := len(key) == 24 && key[7] == '}' && key[8] != ':'; isTicket && v.IsTAT() {
				name += " (settled)"
			} else if isTicket {
				name += " (open)"
			}
			keys = append(keys, name)
		})
	}
	slices.Sort(keys)
	return keys
}

func (s *scenario) warnings() (warnings []string) {
	text := s.logged()
	for line := range strings.Lines(text[s.read:]) {
		if _, warning, found := strings.Cut(line, " # CL."); found {
			warnings = append(warnings, "CL."+strings.TrimSpace(warning))
		}
	}
	s.read = len(text)
	return warnings
}

func describeAssignments(reply respclient.Reply) (lines []string) {
	for _, a := range field(reply, "assignments").Elements {
		line := fmt.Sprintf("%s %s: %s", field(a, "kind").Text, field(a, "value").Text, field(a, "state").Text)
		if end, err := strconv.ParseInt(field(a, "ends_at").Text, 10, 64); err == nil {
			line += " until " + time.Unix(end, 0).UTC().Format(time.DateTime)
		}
		lines = append(lines, strings.TrimSuffix(line+". "+field(a, "warning").Text, ". "))
	}
	return lines
}

func describeDecision(reply respclient.Reply) []string {
	e := reply.Elements
	lines := []string{map[string]string{"0": "allowed", "1": "over a limit", "2": "barred"}[e[0].Text] + fmt.Sprintf(", decisive %v, retry %v", e[1], e[2])}
	for _, limit := range e[3].Elements {
		f := limit.Elements
		line := strings.TrimSpace(f[0].Text+" "+f[1].Text+" "+f[2].Text) + fmt.Sprintf(": %v of %v left, reset %v", f[7], f[6], f[9])
		if f[5].Text == "1" {
			line += fmt.Sprintf(", limited, retry %v", f[8])
		}
		if f[11].Text != "0" {
			line += fmt.Sprintf(", ban %v", f[11])
		}
		if len(f) > 12 {
			line = fmt.Sprintf("[%v] %s", f[12], line)
		}
		lines = append(lines, line)
	}
	return lines
}

func field(reply respclient.Reply, name string) respclient.Reply {
	for pair := range slices.Chunk(reply.Elements, 2) {
		if pair[0].Text == name {
			return pair[1]
		}
	}
	panic("no field " + name)
}

func describeUsages(reply respclient.Reply) (lines []string) {
	for _, p := range field(reply, "policies").Elements {
		for _, l := range field(p, "limits").Elements {
			line := fmt.Sprintf("%s %s: %v used, %v reserved", field(l, "name").Text, field(l, "rule").Text, field(l, "used"), field(l, "reserved"))
			if lease := field(l, "lease_ms"); !lease.IsNull() {
				line += fmt.Sprintf(", lease %v", lease)
			}
			if by := field(p, "refused_by").Text; by != "" {
				line += ", refused by a " + by
			}
			lines = append(lines, line)
		}
	}
	return lines
}
