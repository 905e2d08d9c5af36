package cellgate_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A gateScenario is a line of testdata/envoy-ratelimit.jsonl, which was recorded from /json of
// envoyproxy/ratelimit f2fb157 on Redis.
type gateScenario struct {
	Name string
	// AllOrNothing says whether a service that does not charge refused requests gives other
	// answers, and whether it may: "same", "differs, allowed" or "differs, not allowed".
	AllOrNothing string `json:"all_or_nothing"`
	Env          map[string]string
	Steps        []gateStep
}

// A gateStep starts the service, changes its files, waits, or sends a request.
type gateStep struct {
	StartWithFiles   map[string]string `json:"start_with_files"` // counters outlive a restart
	ConfigIsRejected string            `json:"config_is_rejected"`

	ChangeFilesTo     map[string]string `json:"change_files_to"`
	WaitForNextSecond bool              `json:"wait_for_next_second"`

	Request              json.RawMessage
	RawBody              string `json:"raw_body"`
	Answer               *gateAnswer
	AnswerIfAllOrNothing *gateAnswer `json:"answer_if_all_or_nothing"`
}

type gateAnswer struct {
	Status int            `json:"http_status"`
	Body   map[string]any // only with 200 and 429
}

// untilWindowEnd stands in an answer for the whole seconds that are left of a limit's window.
const untilWindowEnd = "UNTIL_WINDOW_END"

var windowSeconds = map[string]int64{
	"SECOND": 1, "MINUTE": 60, "HOUR": 3600, "DAY": 86400,
	"WEEK": 7 * 86400, "MONTH": 30 * 86400, "YEAR": 365 * 86400,
}

// sameHeaders turns off Retry-After, which envoyproxy/ratelimit never sends.
const sameHeaders = "CELLGATE_HEADERS=none"

var errWindowEnded = errors.New("a window ended inside the scenario")

// TestCellgateVectors replays the recording, with cellgate configured by the variables of
// envoyproxy/ratelimit, and by the one that the manual adds for the same headers.
func TestCellgateVectors(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/cellgate-api.md")
	if step := "Set `" + sameHeaders + "`"; !strings.Contains(string(page), step) {
		t.Fatalf("the steps for replacing envoyproxy/ratelimit lack %q: %v", step, err)
	}
	store := harness.StartSingleStore(t)[0].Address
	for name, way := range map[string]gateReplay{
		"json":       {store: store},
		"grpc":       {store: store, overGRPC: true},
		"in process": {},
	} {
		for _, s := range readGateScenarios(t) {
			if way.store == "" && s.needsLastingCounters() {
				continue
			}
			t.Run(name+"/"+s.Name, func(t *testing.T) {
				if name != "grpc" {
					testenv.SkipUnlessAll(t)
				}
				t.Parallel()
				err := errWindowEnded
				for try := 0; try < 20 && errors.Is(err, errWindowEnded); try++ {
					err = way.run(t, s)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func readGateScenarios(t *testing.T) (scenarios []gateScenario) {
	t.Helper()
	text, err := os.ReadFile("testdata/envoy-ratelimit.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var s gateScenario
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			t.Fatal(err)
		}
		scenarios = append(scenarios, s)
	}
	return scenarios
}

// needsLastingCounters reports whether the service is restarted after it has counted.
func (s gateScenario) needsLastingCounters() bool {
	counted := slices.IndexFunc(s.Steps, func(step gateStep) bool { return step.Answer != nil && step.Answer.Body != nil })
	return slices.ContainsFunc(s.Steps[counted+1:], func(step gateStep) bool { return step.StartWithFiles != nil })
}

// A gateReplay is a way to run scenarios, and the state of one run.
type gateReplay struct {
	store    string // address; empty for counting in process
	overGRPC bool

	t           *testing.T
	root        string
	environment []string
	gate        *harness.Gate // nil after a start that was refused
	client      gateClient
	windows     map[string]int64 // for each unit, the number of the window that has been counted in
}

// run replays a scenario with new counters, up to the first wrong answer.
func (r gateReplay) run(t *testing.T, s gateScenario) error {
	r.t, r.root, r.windows = t, t.TempDir(), map[string]int64{}
	r.environment = []string{
		"RUNTIME_ROOT=" + r.root, "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false",
		"USE_STATSD=false", "CACHE_KEY_PREFIX=" + harness.NewIdentity() + ":", sameHeaders,
	}
	if r.store != "" {
		r.environment = append(r.environment, "REDIS_SOCKET_TYPE=tcp", "REDIS_URL="+r.store, "CELLGATE_STORE_TIMEOUT=1m")
	}
	for name, value := range s.Env {
		r.environment = append(r.environment, name+"="+value)
	}
	for i, step := range s.Steps {
		var err error
		switch {
		case step.StartWithFiles != nil:
			err = r.restart(step)
		case step.ChangeFilesTo != nil:
			r.reload(step.ChangeFilesTo)
		case step.WaitForNextSecond:
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
			delete(r.windows, "SECOND")
		case r.gate == nil: // where envoyproxy/ratelimit runs on and fails every call
		case s.AllOrNothing == "differs, allowed" && step.AnswerIfAllOrNothing != nil:
			err = r.ask(step, *step.AnswerIfAllOrNothing)
		default:
			err = r.ask(step, *step.Answer)
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return nil
}

func (r *gateReplay) folder() string { return filepath.Join(r.root, "ratelimit", "config") }

func (r *gateReplay) restart(step gateStep) error {
	if r.gate != nil {
		r.gate.Kill()
		r.gate = nil
	}
	if err := errors.Join(os.RemoveAll(r.folder()), os.MkdirAll(r.folder(), 0o700)); err != nil {
		return err
	}
	r.writeFiles(step.StartWithFiles)
	if step.ConfigIsRejected == "" {
		r.gate = harness.StartCellgateWithEnv(r.t, r.environment)
		r.client = grpcClient(r.gate)
		return nil
	}
	g := harness.LaunchGate(r.t, harness.CellgateBinary(r.t), r.environment)
	if code := g.ExitCode(); code != 1 || !strings.Contains(g.Log(), ".yaml:") {
		return fmt.Errorf("%s: exit code %d, want 1 and the file's name", step.ConfigIsRejected, code)
	}
	return nil
}

// writeFiles replaces each file in one step, so that cellgate never reads half of one.
func (r *gateReplay) writeFiles(files map[string]string) {
	for name, text := range files {
		if err := os.Rename(harness.WriteGateRules(r.t, text), filepath.Join(r.folder(), name)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// reload changes files, and waits until cellgate has loaded or rejected them.
func (r *gateReplay) reload(files map[string]string) {
	const loads = "ratelimit_service_config_load_"
	before := r.gate.Metric(loads)
	r.writeFiles(files)
	harness.WaitFor(r.t, "cellgate reads the changed files", func() bool { return r.gate.Metric(loads) > before })
}

func (r *gateReplay) ask(step gateStep, want gateAnswer) error {
	from := time.Now().Unix()
	got, err := r.send(step)
	to := time.Now().Unix()
	if err != nil {
		return err
	}
	var units []string
	for _, status := range jsonObjects(want.Body["statuses"]) {
		if limit, ok := status["currentLimit"].(map[string]any); ok {
			units = append(units, limit["unit"].(string))
		}
	}
	for _, unit := range units {
		if _, ok := r.windows[unit]; !ok {
			r.windows[unit] = from / windowSeconds[unit]
		}
		if r.windows[unit] != to/windowSeconds[unit] {
			return errWindowEnded
		}
	}
	got.generalize(from, to)
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("%s%s\n got %v\nwant %v", step.Request, step.RawBody, got, want)
	}
	return nil
}

// send returns the answer to a step as /json gives it. Raw bodies always go there.
func (r *gateReplay) send(step gateStep) (answer gateAnswer, err error) {
	var body string
	if r.overGRPC && step.Request != nil {
		var request rlsv3.RateLimitRequest
		if err := protojson.Unmarshal(step.Request, &request); err != nil {
			return answer, err
		}
		response, err := r.client.call(&request)
		if err != nil {
			r.t.Log(err)
			return gateAnswer{Status: http.StatusBadRequest}, nil
		}
		answer.Status, body = http.StatusOK, protojson.Format(response)
		if response.GetOverallCode() == rlsv3.RateLimitResponse_OVER_LIMIT {
			answer.Status = http.StatusTooManyRequests
		}
	} else {
		answer.Status, body = harness.AskGate(http.MethodPost, "http://"+r.gate.HTTP+"/json", string(step.Request)+step.RawBody)
	}
	if answer.Status == http.StatusOK || answer.Status == http.StatusTooManyRequests {
		err = json.Unmarshal([]byte(body), &answer.Body)
	}
	return answer, err
}

// generalize gives an answer the form of the recording. It writes untilWindowEnd for each time that
// was right at some second from..to.
func (a gateAnswer) generalize(from, to int64) {
	headers := jsonObjects(a.Body["responseHeadersToAdd"])
	for _, status := range jsonObjects(a.Body["statuses"]) {
		limit, _ := status["currentLimit"].(map[string]any)
		length := windowSeconds[fmt.Sprint(limit["unit"])]
		for now := from; now <= to && length > 0; now++ {
			left := fmt.Sprint(length - now%length)
			if status["durationUntilReset"] == left+"s" {
				status["durationUntilReset"] = untilWindowEnd
			}
			// The headers are the limit, what remains and the reset, all of one status.
			if len(headers) == 3 && headers[0]["value"] == fmt.Sprint(limit["requestsPerUnit"]) && headers[2]["value"] == left {
				headers[2]["value"] = untilWindowEnd
			}
		}
	}
}

// jsonObjects returns the objects in a decoded JSON array.
func jsonObjects(array any) (objects []map[string]any) {
	elements, _ := array.([]any)
	for _, element := range elements {
		if object, ok := element.(map[string]any); ok {
			objects = append(objects, object)
		}
	}
	return objects
}
