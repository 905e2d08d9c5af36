package process_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMistakesOnTheCommandLine(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"status -h HOST -p 1": "--url", "top -p 1": "--url", "usage -ahunter2": "REDISCLI_AUTH", "-h HOST -p 1 status": "--url", "ping -h HOST": "usage:",
		"stauts": "cellserver status?", "frobnicate": "neither a command nor",
		"ping @": "status --url", "sync @": "a URL is no file", "usage @": "after --url", "restore @": "", "replay @": "", "replay --rule @": "",
		"@": "(redacted)", "--replicaof @": "(redacted)", "--policy-file @": "(redacted)", "check --config @": "", "status --cacert @": "",
		"sync app:hunter2\x00localhost:1": "(redacted)", "restore unix:///s?password=hunter2": "",
	} {
		args := strings.Fields(strings.NewReplacer("@", `redis://app:a//"hunter2@127.0.0.1:1`, "\x00", "@").Replace(line))
		if code, out, err := harness.ExitCode(t, args...); code != 1 || !strings.Contains(err, want) || strings.Contains(out+err, "hunter2") {
			t.Errorf("%q: %d, %s%s", args, code, out, err)
		}
	}
}

func TestMistypedCommandsShowNoPassword(t *testing.T) {
	t.Parallel()
	client := harness.GoRedis(t, harness.Start(t, "--slowlog-log-slower-than", "0"), nil)
	for _, command := range []string{"ACL SETUSER a on hunter2", "ACL SETUSER a <hunter2", "ACL SETUSER a #hunter2", "ACL SETUSER a (+get >hunter2)",
		"ACL SETUSER a on>hunter2", "ACL SETUSR a >hunter2", "ALC SETUSER a hunter2", "AUHT hunter2", "CONFG SET masterauth hunter2",
		"CONFIG SET masterauht hunter2", "CONFIG SET timeout 0 requirepas hunter2", "HELLO 3 AUHT a hunter2",
		"MIGRATE 127.0.0.1 1 missing 0 1 AUTH hunter2", "MIGRATE 127.0.0.1 1 missing 0 1 COPY AUTH2 a hunter2", "MIGRATE 127.0.0.1 1 missing 0 1 AUHT hunter2"} {
		err := client.Do(t.Context(), wordsOf(command)...).Err()
		told := fmt.Sprint(err, client.SlowLogGet(t.Context(), 1).Val(), client.Info(t.Context(), "health").Val())
		if strings.Contains(told, "hunter2") {
			t.Errorf("%s: %s", command, told)
		}
	}
}
