package server

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// TestSharedReplies proves that the libraries are tested with replies that a server gives.
func TestSharedReplies(t *testing.T) {
	parallel(t)
	var file struct {
		NowMs      int64    `json:"now_ms"`
		PolicyFile []string `json:"policy_file"`
		Cases      []struct {
			About string
			Calls []struct {
				Before       []string
				Check, Reply json.RawMessage
			}
		}
	}
	data, err := os.ReadFile("../../clients/testdata/replies.json")
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil || len(file.Cases) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	policies := policyFileWith(t, strings.Join(file.PolicyFile, "\n")+"\n")
	c := dial(t, startFrozenServer(t, time.UnixMilli(file.NowMs), policies))
	for _, test := range file.Cases {
		c.run("FLUSHALL")
		for i, call := range test.Calls {
			if string(call.Reply) == "null" {
				continue
			}
			for _, command := range call.Before {
				if reply := c.run(command); strings.HasPrefix(reply, "-") {
					t.Errorf("%s: %s", command, reply)
				}
			}
			words := strings.NewReplacer("[", "", "]", "", ",", "", `"`, "").Replace(fmt.Sprintf("CL.CHECK %s", call.Check))
			if got, want := c.run(words), strings.ReplaceAll(string(call.Reply), ",", ""); got != want {
				t.Errorf("%s, call %d:\n got %s\nwant %s", test.About, i, got, want)
			}
		}
	}
}
