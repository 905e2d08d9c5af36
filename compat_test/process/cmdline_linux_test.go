package process_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// expectShown checks that ps shows the text of a process, and none of its secrets.
func expectShown(t *testing.T, process *os.Process, text string) {
	t.Helper()
	shown := strings.ReplaceAll(harness.ReadText(t, fmt.Sprintf("/proc/%d/cmdline", process.Pid)), "\x00", " ")
	if !strings.Contains(shown, text) || strings.Contains(shown, "hunter") {
		t.Errorf("ps shows %q, want %q and no password", shown, text)
	}
}

func TestPsShowsNoPassword(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, "--requirepass", "hunter1", "--masterauth hunter2", "--user", "app", "on", ">hunter3", "~*", "+@all", "--maxclients", "99")
	expectShown(t, p.Command.Process, "--requirepass ******* --masterauth ******* --user app on ******** ** ***** --maxclients 99")
	for user, password := range map[string]string{"default": "hunter1", "app": "hunter3"} {
		client := harness.GoRedis(t, p, func(o *redis.Options) { o.Username, o.Password = user, password })
		if got, err := client.ConfigGet(t.Context(), "masterauth").Result(); got["masterauth"] != "hunter2" {
			t.Errorf("%s sees %q, %v, want the masterauth that was given", user, got, err)
		}
	}

	rules := harness.WriteGateRules(t, "domain: d\ndescriptors: []\n")
	gate := harness.StartCellgate(t, "--rules", rules, "--store=redis://app:hunter3@"+p.Address)
	expectShown(t, gate.Command.Process, "--store=redis://***********@"+p.Address)
}

// A subcommand runs for as long as the server leaves it waiting.
func TestPsShowsNoPasswordOfASubcommand(t *testing.T) {
	t.Parallel()
	silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	url := fmt.Sprintf("redis://:hunter1@%s?sentinel_password=hunter2&master_set=m", silent.Addr())
	command := testenv.Command(harness.Binary(t, false), "status", "--url", url)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = command.Process.Kill(), command.Wait() }()
	_ = silent.SetDeadline(time.Now().Add(harness.Patience))
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expectShown(t, command.Process, "?sentinel_password=*******&master_set=m")
}
