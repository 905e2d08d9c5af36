package process_test

import (
	"encoding/json"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A terminal runs status, top and usage against one URL.
type terminal struct {
	t   *testing.T
	url string
}

// await repeats a command until it exits with the code and prints the texts, however they are wrapped.
func (at terminal) await(command string, code int, texts ...string) {
	at.t.Helper()
	for deadline := time.Now().Add(harness.Patience); ; time.Sleep(100 * time.Millisecond) {
		got, stdout, stderr := harness.ExitCode(at.t, append(strings.Fields(command), "--url", at.url)...)
		if regexp.MustCompile(`\x1b|.{81}`).MatchString(stdout) && !json.Valid([]byte(stdout)) {
			at.t.Fatalf("%s does not suit a terminal: %q", command, stdout)
		}
		words := strings.Join(strings.Fields(stdout+stderr), " ")
		if got == code && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(words, text) }) {
			return
		} else if time.Now().After(deadline) {
			at.t.Fatalf("%s: want %d and %q, got %d and\n%s%s", command, code, texts, got, stdout, stderr)
		}
	}
}

func withSupportUser(t *testing.T) []string {
	return append(harness.ShippedPolicyArguments(t), strings.Fields("--user support on >s "+harness.ShippedUsers(t)["support"])...)
}

func sendAll(t *testing.T, p *harness.Process, commands ...string) {
	t.Helper()
	conn := harness.GoRedis(t, p, nil).Conn()
	defer conn.Close()
	for _, command := range commands {
		var words []any
		for word := range strings.FieldsSeq(command) {
			words = append(words, word)
		}
		if err := conn.Do(t.Context(), words...).Err(); err != nil {
			t.Fatalf("%s: %v", command, err)
		}
	}
}

func TestQuestionsToOneServer(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, append(withSupportUser(t), "--shards", "2")...)
	sendAll(t, p, "CL.ASSIGN eve BLOCK", "CL.THROTTLE quiet 15 1 86400")
	const rounds = 20
	for range rounds {
		sendAll(t, p, "CL.THROTTLE a\x1b[2J 0 1 86400", "CL.CHECK mallory login 5", "CL.CHECK eve api 1", "SELECT 5", "CL.THROTTLE five LOG 1 86400")
	}
	if got := harness.InfoNumber(t, harness.GoRedis(t, p, nil), "throttle_limited"); got != 4*rounds-3 {
		t.Errorf("%d refusals with those of bans and blocks", got)
	}
	support := terminal{t, "redis://support:s@" + p.Address}
	support.await("status", 0, p.Address+" master", "All is well.")
	support.await("top", 0, `"a\x1b[2J" 1/1d`, "mallory a ban in login", "eve a block", "ends in /5")
	support.await("usage mallory", 0, `refused by the policy "login"`, "login tries 5/15m log 5 0")
	support.await("usage mallory --policy api:pro --json", 0, `"next_call": "passes"`, "1000/1m burst 200")
	support.await(`usage "a\x1b[2J"`, 0, "The next call is refused", "1 per day")
	support.await("usage quiet", 0, "This key is in use", "--limit")
	support.await("usage quiet --limit 1/1d", 0, "The next call is refused")
	support.await("usage quiet --limit fast", 1, "--limit: ")
	terminal{t, support.url + "/5"}.await("usage five", 0, "The next call is refused")
	if denied, err := harness.GoRedis(t, p, nil).ACLLog(t.Context(), 10).Result(); err != nil || len(denied) > 0 {
		t.Errorf("%d denials, %v", len(denied), err)
	}

	sendAll(t, p, "CONFIG SET top-keys-privacy hash")
	support.await("top", 0, "(masked) 1/1d")
	support.await("usage mallory", 0, "top-keys-privacy")
	sendAll(t, p, "ACL SETUSER support -cl.top -cl.inspect -info")
	support.await("usage mallory", 0, "Banned", "+cl.top", "+cl.inspect", "+info")
	support.await("top", 1, "+cl.top")
	support.await("status", 1, "+info")
	terminal{t, "redis://support:wrong@" + p.Address}.await("status", 1, "refuses this user or password")
}

func TestQuestionsToAServerThatHangs(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", testenv.Address(testenv.FreePort(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for _, command := range []string{"status", "top", "usage acme"} {
		terminal{t, "redis://" + listener.Addr().String()}.await(command+" --timeout 50ms", 1, "timed out after 50ms")
	}
}

func TestQuestionsToAReplica(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master, replica := harness.Start(t), harness.Start(t)
	sendAll(t, replica, "CONFIG SET masteruser nobody masterauth wrong", "REPLICAOF "+strings.Replace(master.Address, ":", " ", 1))
	at := terminal{t, "redis://" + replica.Address}
	at.await("status", 1, "2 servers", "1 problem", "Correct its masterauth")
	sendAll(t, replica, "CONFIG SET masteruser default")
	at.await("status --nodes-only", 0, "2 servers") // the refused logins are a problem for another minute
	sendAll(t, master, slices.Repeat([]string{"CL.THROTTLE k 0 1 3600"}, 20)...)
	at.await("top", 0, "k 1/1h")
	master.Kill()
	at.await("top", 1, "a replica's")
}

func TestQuestionsToSeveralMasters(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0, withSupportUser(t)...)
	at := terminal{t, "redis://support:s@" + nodes[0].Address}
	at.await("status", 0, "Cluster of 3 nodes, leader")
	for i, key := range []string{"b", "c", "a"} { // one in each third of the slots
		sendAll(t, nodes[i], slices.Repeat([]string{"CL.THROTTLE " + key + " 0 1 3600"}, 20)...)
	}
	at.await("top", 0, "a 1/1h", "b 1/1h", "c 1/1h")
	at.await("usage a", 0, "The next call is refused")
	nodes[2].Kill()
	at.await("top", 1, "b 1/1h", "The refusals of "+nodes[2].Address+" are missing")
	at.await("status", 1, nodes[2].Address+" does not answer")
}

func TestStatusAtTheStandalonePort(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	port := testenv.FreePort(t)
	node := harness.StartNode(t, t.TempDir(), testenv.FreePort(t), "--standalone-port", strconv.Itoa(port), "--cluster-announce-ip", "127.0.0.1")
	terminal{t, "redis://" + node.Address}.await("status", 1, "has not formed")
	sendAll(t, node, "CLUSTER ADDSLOTSRANGE 0 16383")
	terminal{t, "redis://" + testenv.Address(port)}.await("status", 0, "Cluster of 1 node", node.Address+" master")
}
