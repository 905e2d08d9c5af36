package process_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestNoSecretIsTold: whatever a server with passwords is asked, and even when it crashes, it tells none of them.
func TestNoSecretIsTold(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signal that makes a program crash")
	}
	ctx := context.Background()
	master := harness.Start(t, "--requirepass", "secret-of-the-master")
	_, masterPort, _ := strings.Cut(master.Address, ":")
	folder := t.TempDir()
	conf := filepath.Join(folder, "cell.conf")
	lines := "requirepass secret-1\nuser joe on >secret-2 ~* &* +@all\nprimaryauth secret-3\nreplicaof 127.0.0.1 " + masterPort +
		"\nreplica-read-only no\nloglevel debug\nslowlog-log-slower-than 0\nslowlog-max-len 1000\nlatency-monitor-threshold 1\ndir " + folder + "\n"
	if err := os.WriteFile(conf, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	metrics := fmt.Sprint(testenv.FreePort(t))
	port := testenv.FreePort(t)
	p := harness.Launch(t, false, port, []string{conf, "--bind", "127.0.0.1", "--port", fmt.Sprint(port), "--metrics-port", metrics})
	watcher := p.Dial()
	fmt.Fprint(watcher, harness.Encode("AUTH", "secret-1")+harness.Encode("MONITOR"))
	feed := bufio.NewReader(watcher)
	for range 2 {
		if reply, err := harness.ReadReply(feed); err != nil || reply != "OK" {
			t.Fatalf("%q, %v", reply, err)
		}
	}
	client := harness.GoRedis(t, p, func(o *redis.Options) { o.Username, o.Password = "joe", "secret-2" })
	for _, words := range []string{
		"AUTH joe secret-4", "AUTH secret-5", "AUTH joe secret-2", "HELLO 3 AUTH joe secret-2 SETNAME me", "HELLO 3 AUTH joe secret-6", "AUTH a secret-7 c",
		"ACL SETUSER ann on >secret-8", "ACL SETUSER ann on secret-9", "CONFIG SET requirepass secret-10 timeout 100", "CONFIG SET masterauth secret-11",
		"CONFIG SET PRIMARYAUTH secret-12", "CONFIG SET tls-client-key-file-pass secret-13", "CONFIG SET requirepass secret-14 port x",
	} {
		_ = client.Do(ctx, asAny(strings.Fields(words))...).Err() // some are wrong on purpose, and answered to whoever sent them
	}
	var told strings.Builder
	for _, command := range []string{ // of the console
		`{"User":"joe","Password":"secret-2","Words":["DBSIZE"]}`,
		`{"User":"joe","Password":"secret-15","Words":["DBSIZE"]}`,
		`{"User":"joe","Password":"secret-2","Words":["AUTH","secret-16"]}`,
	} {
		answer, err := http.Post("http://127.0.0.1:"+metrics+"/command", "application/json", strings.NewReader(command))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(&told, answer.Body) // what is missing shows below
		answer.Body.Close()
	}
	for _, words := range []string{"INFO everything", "SLOWLOG GET -1", "CLIENT LIST", "ACL LOG", "LATENCY LATEST", "LATENCY DOCTOR", "MEMORY DOCTOR", "PING the-end"} {
		reply, err := client.Do(ctx, asAny(strings.Fields(words))...).Result()
		if err != nil {
			t.Errorf("%s: %v", words, err)
		}
		fmt.Fprintf(&told, "%s: %v\n", words, reply)
	}
	for _, page := range []string{"/", "/metrics", "/readyz"} {
		answer, err := http.Get("http://127.0.0.1:" + metrics + page)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(&told, answer.Body)
		answer.Body.Close()
	}
	_ = watcher.SetReadDeadline(time.Now().Add(harness.Patience))
	for line := ""; !strings.Contains(line, "the-end"); {
		var err error
		if line, err = feed.ReadString('\n'); err != nil {
			t.Fatalf("the end of MONITOR's feed: %v\n%s", err, told.String())
		}
		told.WriteString("MONITOR: " + line)
	}
	if err := p.Command.Process.Signal(syscall.SIGABRT); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	told.WriteString(p.Stdout + p.Stderr.String())
	for _, expected := range []string{"(redacted)", "MONITOR: +", "goroutine ", "cellserver_commands_total", "WRONGPASS", "the master refuses the password"} {
		if !strings.Contains(told.String(), expected) {
			t.Errorf("no %q: the test misses what it looks through", expected)
		}
	}
	for line := range strings.Lines(told.String()) {
		if strings.Contains(line, "secret-") {
			t.Errorf("a secret is told: %s", line)
		}
	}
}

func asAny(words []string) []any {
	all := make([]any, len(words))
	for i, word := range words {
		all[i] = word
	}
	return all
}
