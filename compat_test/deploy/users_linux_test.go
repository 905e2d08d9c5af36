package deploy_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// documentedUsers follows the page on security: it returns the lines of users.acl, each with a password after "on".
func documentedUsers(t *testing.T) (lines []string) {
	for name, rules := range harness.ShippedUsers(t) {
		lines = append(lines, fmt.Sprintf("user %s on >%s %s", name, userPassword(name), rules))
	}
	return lines
}

func TestManualHasTheShippedUsers(t *testing.T) {
	t.Parallel()
	users := harness.ShippedUsers(t)
	section := harness.DocSection(t, securityPage, "Permissions")
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
	}
	slices.Sort(listed)
	if shipped := slices.Sorted(maps.Keys(users)); !slices.Equal(listed, shipped) {
		t.Errorf("security.md lists the users %v, want %v", listed, shipped)
	}
	if example := indentedCommands(section); len(example) != 1 || !slices.Contains(documentedUsers(t), strings.Replace(example[0], "<its password>", userPassword("sync"), 1)) {
		t.Errorf("security.md has %q, want one line of users.acl with a password", example)
	}

	// The tests of each library and of cellgate show that the narrower rights suffice.
	section = strings.ReplaceAll(harness.DocSection(t, securityPage, "Narrower users"), `\|`, "|") // as a table's cell has it
	for user, text := range map[string]string{
		"app":      section + harness.ReadText(t, "../../docs/reference/go.md"),
		"cellgate": submatch(t, `\| cellgate's rules(.*)`, section) + submatch(t, `\| The Go library(.*)`, section),
	} {
		granted := strings.Fields(strings.ReplaceAll(users[user], "(", ""))
		for _, right := range regexp.MustCompile("[` ](\\+[a-z.|-]+)").FindAllStringSubmatch(text, -1) {
			if !slices.Contains(granted, right[1]) && !strings.HasPrefix(right[1], "+sentinel|") {
				t.Errorf("the manual asks for %s, which %s lacks", right[1], user)
			}
		}
	}
}

// A userStore is a store with the documented users, and with the policies of the recipes.
type userStore struct {
	harness.Store
	console string // the URL of the first node's
}

func userPassword(user string) string { return strings.ToUpper(user) + "_PASSWORD" }

func (s userStore) urlAs(user string) string {
	return harness.StoreURL("redis", user, userPassword(user), s.Store[0].Address)
}

// clientAs follows redirections in a cluster, and retries nothing else.
func (s userStore) clientAs(t *testing.T, user string) redis.UniversalClient {
	client := redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs: []string{s.Store[0].Address}, IsClusterMode: len(s.Store) > 1,
		Username: user, Password: userPassword(user), ReadTimeout: harness.Patience, MaxRetries: -1,
	})
	t.Cleanup(func() { client.Close() })
	return client
}

func startUserStore(t *testing.T, nodes int) userStore {
	dir, port := t.TempDir(), testenv.FreePort(t)
	users, policies := filepath.Join(dir, "users.conf"), filepath.Join(dir, "policies.conf")
	harness.WriteText(t, users, strings.Join(documentedUsers(t), "\n"))
	logins := submatch(t, "(?s)```conf\n(.*?)```", harness.ReadText(t, "../../docs/how-to/logins.md"))
	harness.WriteText(t, policies, deployed(t, "policies.conf")+logins)
	arguments := append(harness.PasswordArguments(), "--include", users, "--policy-file", policies)
	first := append(slices.Clone(arguments), "--metrics-port", fmt.Sprint(port))
	s := userStore{console: "http://" + testenv.Address(port)}
	if nodes == 1 {
		s.Store = harness.StartSingleStore(t, first...)
		return s
	}
	for _, own := range [harness.ClusterMasters][]string{first, arguments, arguments} {
		s.Store = append(s.Store, harness.StartClusterNode(t, testenv.FreePort(t), own...))
	}
	s.FormCluster(t)
	return s
}

// TestShippedUsers: each user can follow its recipes, and none can do the work of another.
func TestShippedUsers(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, nodes := range map[string]int{"single": 1, "cluster": harness.ClusterMasters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startUserStore(t, nodes)
			s.useLibrary(t)
			s.useConsole(t)
			if nodes > 1 {
				s.exploreCluster(t)
			}
			s.WantNothingRefused(t)
			s.useTools(t)
			s.typeRecipes(t)
			s.wantLimited(t)
		})
	}
}

// exploreCluster sends what cluster clients do as they connect, and when a node changes its role.
func (s userStore) exploreCluster(t *testing.T) {
	id := s.Store[0].Do(t, "CLUSTER", "MYID")
	for _, user := range []string{"app", "support"} {
		client := harness.GoRedis(t, s.Store[0].Process, func(o *redis.Options) { o.Username, o.Password = user, userPassword(user) })
		for _, words := range [][]any{
			{"READONLY"}, {"READWRITE"}, {"CLUSTER", "MYID"}, {"CLUSTER", "KEYSLOT", "k"}, {"CLUSTER", "REPLICAS", id}, {"CLUSTER", "SLAVES", id},
			{"CLUSTER", "NODES"}, {"CLUSTER", "SLOTS"}, {"CLUSTER", "SHARDS"}, {"CLUSTER", "INFO"},
		} {
			if err := client.Do(t.Context(), words...).Err(); err != nil {
				t.Errorf("%s sends %v: %v", user, words, err)
			}
		}
	}
}

// typeRecipes sends the commands of the pages: those on a request as app, the others as support.
func (s userStore) typeRecipes(t *testing.T) {
	app, support := s.clientAs(t, "app"), s.clientAs(t, "support")
	for _, page := range []string{"plans.md", "logins.md", "budgets.md"} {
		steps := regexp.MustCompile(`(?m)^> (CL\..*)`).FindAllStringSubmatch(harness.ReadText(t, "../../docs/how-to/"+page), -1)
		if len(steps) == 0 {
			t.Fatalf("%s has no commands", page)
		}
		for _, step := range steps {
			var words []any
			for _, word := range regexp.MustCompile(`"[^"]*"|\S+`).FindAllString(step[1], -1) {
				words = append(words, strings.Trim(word, `"`))
			}
			client := app
			if page == "plans.md" && words[0] != "CL.CHECK" && words[0] != "CL.CHARGE" {
				client = support
			}
			if err := client.Do(t.Context(), words...).Err(); err != nil {
				t.Errorf("%s: %s: %v", page, step[1], err)
			}
		}
	}
	if err := errors.Join(app.Do(t.Context(), "CL.THROTTLE", "cart", 15, 30, 60).Err(), app.Del(t.Context(), "cart").Err()); err != nil {
		t.Error(err)
	}
}

func (s userStore) useLibrary(t *testing.T) {
	config := limiter.Config{URL: s.urlAs("app")}
	harness.UseEveryFeature(t, config)
	l, login, tokens := harness.OpenLimiter(t, config), limiter.Policy{Name: "login-account"}, limiter.Policy{Name: "tokens"}
	for range 6 { // one more than the limit
		if d := l.Check(t.Context(), "account:bob", login); !d.Allowed || d.Err != nil {
			t.Fatalf("a correct login: %+v", d)
		}
		if err := l.ResetPolicies(t.Context(), "account:bob", login); err != nil {
			t.Fatal(err)
		}
	}
	r := l.Reserve(t.Context(), "bob", limiter.Policy{Name: "streams"}, tokens)
	if err := errors.Join(r.Err, r.Add(2, tokens.Name), r.Settle(), l.Charge(t.Context(), "bob", tokens, 5).Err, l.Close()); err != nil {
		t.Error(err)
	}
}

// useConsole posts each kind of request that the page has, about a caller on the last master.
func (s userStore) useConsole(t *testing.T) {
	type fields = map[string]any
	post := func(path string, request fields, want string) {
		t.Helper()
		request["User"], request["Password"], request["Follow"] = "support", userPassword("support"), true
		body, _ := json.Marshal(request)
		response, err := http.Post(s.console+path, "application/json", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		answer, _ := io.ReadAll(response.Body)
		if !bytes.Contains(answer, []byte(want)) || bytes.Contains(answer, []byte(`"error"`)) {
			t.Errorf("%s %s: %s, want %s", path, body, answer, want)
		}
	}
	command := func(line, want string) { post("/command", fields{"Words": strings.Fields(line)}, want) }
	last, id, node := s.Store[len(s.Store)-1], harness.IdentityOn(harness.ClusterMasters-1), ""
	if len(s.Store) > 1 {
		node = last.ID(t)
	}
	last.Do(t, "CL.THROTTLE", id, 0, 1, 3600)
	command("CL.ASSIGN "+id+" PLAN pro", `"OK"`)
	command("CL.USAGE "+id, `"pro"`)
	command("CL.POLICY LIST", `"tokens"`)
	command("CL.TOP", `"reply":[`)
	post("/standing", fields{"Name": id, "Limit": "0 1 3600"}, `"The next call is refused"`)
	post("/customer", fields{"ID": id}, `"verdict"`)
	post("/key", fields{"Name": id}, `"kind":"timestamp"`)
	post("/ranking", fields{"By": "DENIED"}, `{`)
	post("/masters", fields{}, `"nodes":[{`)
	post("/scan", fields{"Node": node, "Filter": []string{"PLAN", "pro"}}, `"`+id+`"`)
	post("/rows", fields{"IDs": []string{id}}, `"plan":"pro"`)
	post("/preview", fields{"ID": id, "Commands": [][]string{{"CL.ASSIGN", "CYCLE", "15"}}}, `"rule":"10,000 per month from day 15"`)
	command("DEL "+id, `"reply":1`)
	command("CL.RESET "+id, `"reply":`)
	command("CL.UNASSIGN "+id+" ALL", `"reply":1`)
}

// useTools runs the sync, and cellgate with a rule of its own and one with a policy.
func (s userStore) useTools(t *testing.T) {
	sync := harness.SyncRun{URL: s.urlAs("sync")}
	sync.Want(t, harness.ManyCustomers(20, "pro"), 0, ": 20 changed")
	sync.With("--max-changes", "20").Want(t, harness.ManyCustomers(20, ""), 0, ": 20 changed")

	flags := []string{"--store=" + s.urlAs("cellgate"), "--rules=" + harness.WriteGateRules(t, `domain: api
descriptors:
  - {key: own, rate_limit: {rule: 1/1000d}}
  - {key: user, metadata: {cellserver: {policy: login}}}
`)}
	g := harness.StartCellgate(t, append(slices.Clone(flags), harness.LongStoreTimeout)...)
	for master := range harness.ClusterMasters {
		id := harness.IdentityOn(master)
		request := fmt.Sprintf(`{"domain": "api", "descriptors": [
			{"entries": [{"key": "own", "value": %q}]}, {"entries": [{"key": "user", "value": %[1]q}]}]}`, id)
		for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
			if status, reply := harness.AskGate(http.MethodPost, "http://"+g.HTTP+"/json", request); status != want {
				t.Errorf("%s: got %d %s, want %d", id, status, reply, want)
			}
		}
		harness.WantExplained(t, append(slices.Clone(flags), "own="+id), "1 of 1 used")
		harness.WantExplained(t, append(slices.Clone(flags), "user="+id), "1 of 5 used")
	}
	if g.Metric("cellgate_store_degraded") != 0 {
		t.Errorf("cellgate is degraded: %s", g.Log())
	}
}

func (s userStore) wantLimited(t *testing.T) {
	everyone := []string{
		"FLUSHALL", "CLIENT PAUSE 1", "CLIENT KILL ID 0", "CONFIG GET dir", "CL.POLICY LOAD", "SET cl:{acme} x", "DEL cl:{acme}",
		"CONFIG SET maxmemory 1", "ACL SETUSER app +@all", "FLUSHDB", "SWAPDB 0 1", "KEYS *", "SUBSCRIBE __cell@0__:denied",
		"GET cl:{acme}", "MSET {acme} x cl:{acme} x", "GETDEL cl:{acme}", "UNLINK cl:{acme}", "PEXPIRE cl:{acme} 1",
		"RENAME {acme} cl:{acme}", "MOVE cl:{acme} 1", "PUBLISH __Booksleeve_MasterChanged x",
	}
	for user, own := range map[string][]string{
		"app":      {"CL.ASSIGN acme PLAN pro", "CL.UNASSIGN acme BLOCK", "CL.SCAN 0"},
		"support":  {"CL.CHARGE acme tokens 1", "EVAL return 0"},
		"sync":     {"CL.RESET acme", "CL.CHARGE acme tokens 1", "EVAL return 0"},
		"cellgate": {"CL.ASSIGN acme PLAN pro", "CL.RESET acme"},
	} {
		client := harness.GoRedis(t, s.Store[0].Process, func(o *redis.Options) { o.Username, o.Password = user, userPassword(user) })
		for _, command := range slices.Concat(own, everyone) {
			var words []any
			for word := range strings.FieldsSeq(command) {
				words = append(words, word)
			}
			if err := client.Do(t.Context(), words...).Err(); !redis.HasErrorPrefix(err, "NOPERM") {
				t.Errorf("%s sends %s: %v", user, command, err)
			}
		}
	}
}
