package library_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file starts the processes whose calls TestLedger books. All have default settings.

// A ledgerProcess is a library's driver or a cellgate.
type ledgerProcess struct {
	// call makes one call of one token on each account, all at the same time.
	call func(accounts []*account) []answer
	// totals returns how many calls the process has decided without the server so far, and how many tokens
	// it has reported as dropped. No call may be under way.
	totals func() (failed, dropped int64)
}

// startLedgerProcess starts the i-th process of a program. Every second Python process uses asyncio.
func startLedgerProcess(t *testing.T, program, url string, i int) ledgerProcess {
	var words []string
	switch program {
	case "cellgate":
		return startLedgerGate(t, url)
	case "Go":
		words = []string{testenv.Build(t, "godriver", func(path string) error {
			return testenv.RunIn("../..", "go", testenv.LinkArguments(path, "./compat_test/internal/godriver")...)
		})}
	case "Python":
		words = []string{"env", "PYTHONPATH=../../clients/python/src", realredis.Tool(t, "python3"), "-B", "../../clients/python/tests/driver.py"}
	case "Node":
		words = harness.NodeProgram(t, "../../clients/node/test/driver.mjs")
	}
	ask := startLineProgram(t, append(words, url, "0"))
	var failed int64
	return ledgerProcess{
		call: func(accounts []*account) []answer {
			var steps []object
			for _, a := range accounts {
				verb, limit := "check", object{"name": "monthly", "rule": monthlyRule}
				if a.isCharge {
					verb = "charge"
				}
				if a.isPolicy {
					limit = object{"policy": "monthly"}
				}
				steps = append(steps, object{"key": a.caller, verb: []object{limit}, "tokens": 1, "asyncio": i%2 == 1})
			}
			var reply struct{ Together []answer }
			ask(object{"together": steps}, &reply)
			for _, each := range reply.Together {
				if each.Failed {
					failed++
				}
			}
			return reply.Together
		},
		totals: func() (_, dropped int64) {
			var reply answer
			ask(object{"dropped": object{}}, &reply)
			for _, each := range reply.Dropped {
				dropped += each
			}
			return failed, dropped
		},
	}
}

const ledgerGateRules = `
domain: api
descriptors:
  - key: policy
    metadata: {cellserver: {policy: monthly}}
  - key: rule
    rate_limit: {name: monthly, rule: ` + monthlyRule + `}
`

func startLedgerGate(t *testing.T, url string) ledgerProcess {
	gate := harness.StartCellgate(t, "--rules="+harness.WriteGateRules(t, ledgerGateRules), "--store="+url)
	client := &http.Client{Timeout: harness.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: len(accountKinds)}}
	t.Cleanup(client.CloseIdleConnections)
	call := func(a *account) answer {
		key, cost := "rule", ""
		if a.isPolicy {
			key = "policy"
		}
		if a.isCharge {
			cost = `, "hits_addend": 1` // on a descriptor, that is a cost which has been incurred
		}
		request := fmt.Sprintf(`{"domain": "api", "descriptors": [{"entries": [{"key": %q, "value": %q}]%s}]}`, key, a.caller, cost)
		response, err := client.Post("http://"+gate.HTTP+"/json", "application/json", strings.NewReader(request))
		if err != nil {
			t.Error(err)
			return answer{}
		}
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body) // only the status counts
		return answer{Status: response.StatusCode}
	}
	return ledgerProcess{
		call: func(accounts []*account) []answer {
			answers := make([]answer, len(accounts))
			var calling sync.WaitGroup
			for i, a := range accounts {
				calling.Go(func() { answers[i] = call(a) })
			}
			calling.Wait()
			return answers
		},
		totals: func() (failed, dropped int64) {
			byServer := gate.Metric(`cellgate_decisions_total{result="allowed",source="store"`)
			return int64(gate.Metric("cellgate_decisions_total") - byServer), int64(gate.Metric("cellgate_charges_dropped_total"))
		},
	}
}
