package consoletest

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// list searches for a list, and waits for what the page says of it.
func (p consolePage) list(kind string, wants ...string) {
	p.t.Helper()
	p.enter("list-kind", kind)
	p.press("list-form", "List")
	p.shows("list-note", wants...)
}

// downloadFile returns the name and the content of the list's file.
func (p consolePage) downloadFile() (name string, content []byte) {
	p.t.Helper()
	dir := p.t.TempDir()
	p.Call("Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": dir})
	p.press("list", "Download CSV")
	// A long list takes minutes on a busy machine, so the timeout is for each report of progress.
	for len(content) == 0 {
		progress := p.text("list-note")
		eventually(p.t, "the file is saved, or the download goes on from "+progress, func() bool {
			if paths, _ := filepath.Glob(filepath.Join(dir, "*.csv")); len(paths) == 1 {
				name = filepath.Base(paths[0])
				content, _ = os.ReadFile(paths[0])
			}
			return len(content) > 0 || p.text("list-note") != progress
		})
	}
	return name, content
}

// download returns the name and the records of the list's file.
func (p consolePage) download() (name string, records [][]string) {
	p.t.Helper()
	name, content := p.downloadFile()
	text, hasMark := strings.CutPrefix(string(content), "\ufeff")
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if !hasMark || err != nil {
		p.t.Fatalf("%.100q: %v", content, err)
	}
	return name, records
}

// TestConsoleListsOverACluster: each list has the customers of all masters once, as far as the user may
// see them, or says that it is incomplete.
func TestConsoleListsOverACluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := startCluster(t, 3, 1, withPlanPolicies(t))
	pipeline, customers := clusterClient(t, nodes[0]).Pipeline(), testenv.Size(2000, 100_000)
	do := func(id string, words ...any) {
		command := pipeline.Do(t.Context(), append([]any{words[0], id}, words[1:]...)...)
		command.SetFirstKeyPos(1)
	}
	for i := range customers {
		do(fmt.Sprintf("c%06d", i), "CL.ASSIGN", "PLAN", "pro")
		do(fmt.Sprintf("c%06d", i), "CL.CHARGE", "tokens", 1+i%100)
	}
	cells := map[string]string{"007": `"007"`, "=1+1": `"=1+1"`, "a\n\xff": `"a\n\xff"`, `Zoë, "Z"`: `"Zoë, \"Z\""`, "": `""`, "a}b": `"a}b"`}
	for id := range cells {
		do(id, "CL.ASSIGN", "BLOCK")
	}
	do(strings.Repeat("x", 300), "CL.ASSIGN", "BLOCK")
	do("007", "CL.ASSIGN", "PLAN", "max")
	do("007", "CL.ASSIGN", "CYCLE", "15")
	do("007", "CL.CHARGE", "tokens", 42)
	do("vip", "CL.ASSIGN", "EXEMPT")
	do("near", "CL.ASSIGN", "EXTRA", "tokens", "month", 1000)
	do("near", "CL.CHARGE", "tokens", 1700)
	for range 6 {
		do("mallory", "CL.CHECK", "login", 1)
	}
	if _, err := pipeline.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}

	p := openConsole(t, nodes[3]) // a replica
	for kind, row := range map[string]string{"EXEMPT": "vip Exempt", "BANNED": "mallory Banned", "OVERRIDDEN": "near Topped up", "USED": "1,700 of 2,000"} {
		p.list(kind, "1 customer.")
		p.shows("list-rows", row)
	}
	p.enter("list-percent", "86")
	p.list("USED", "Nobody was found.")

	p.Eval(`["list-button", "list-stop"].forEach((id) => document.getElementById(id).click())`)
	p.shows("list-note", "This list is incomplete", "The search was stopped.")
	p.lacks("Nobody was found")

	p.list("BLOCKED", "7 customers.")
	p.shows("list-rows", "007 Plan max Blocked42", "stored as a hash")
	p.fitsWidths()
	_, records := p.download()
	got := map[string]string{}
	for _, record := range records {
		got[record[0]] = strings.Join(record[1:10], "|")
	}
	for _, cell := range cells {
		if !strings.Contains(got[cell], "|blocked|") {
			t.Errorf("the file lacks %s: %q", cell, records)
		}
	}
	if len(records) != 8 || got["id"] != "plan|cycle|temporary plan|state|note|used: api minute|limit: api minute|used: tokens month|limit: tokens month" ||
		got[`"007"`] != "max|15||blocked||0|20|42|unlimited" || !strings.Contains(records[7][5], "stored as a hash") {
		t.Errorf("the file has %q", records)
	}
	p.Eval(`[...document.querySelectorAll("#list-rows button")].find((b) => b.textContent === "=1+1").focus()`)
	p.key("Enter")
	p.await(`document.activeElement.id === "customer-name" && document.activeElement.textContent === "=1+1"`)

	p.list("PLAN", ",000 customers.")
	p.Eval(`document.getElementById("list-next").focus()`)
	p.key("Enter")
	p.key("Enter")
	p.shows("list-place", "41–60 of ")
	p.shows("list-rows", "c000040 Plan pro41 of 50,000")
	name, records := p.download()
	if len(records) != 1+customers || !strings.HasPrefix(name, "customers-plan-pro-") || strings.Contains(name, "incomplete") {
		t.Fatalf("%s has %d records", name, len(records))
	}
	for i, record := range records[1:] {
		if record[0] != fmt.Sprintf(`"c%06d"`, i) || record[8] != strconv.Itoa(1+i%100) {
			t.Fatalf("record %d is %q", i, record)
		}
	}

	// The user sees ten customers, and is missing on one master at first.
	const addUser = "ACL SETUSER ann on >ann ~c00000* +cl.usage +cl.scan +cl.policy|list"
	for _, s := range nodes[1:] {
		dial(t, s).expect(addUser, "OK")
	}
	p.typeCredentials("ann", "ann")
	p.confirm()
	p.list("", "This list is incomplete", "The node "+testenv.Address(nodes[0].config.Port), "At least")
	dial(t, nodes[0]).expect(addUser, "OK")
	p.list("", "10 customers.")
	if got := p.text("list-note"); got != "10 customers." {
		t.Error(got)
	}

	ids, moved := idsOf(nodes), slot.Count-1
	dial(t, nodes[0]).expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", moved, ids[2]), "OK")
	eventually(t, "the replica knows of the move", func() bool {
		_, isOpen := nodes[3].hooks.View().Move(moved)
		return isOpen
	})
	p.list("", "may have moved between nodes", "At least 10 customers.")
	if err := nodes[1].Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	name, records = p.download()
	if !strings.HasSuffix(name, "-incomplete.csv") {
		t.Errorf("the file is called %s", name)
	}
	for _, record := range records[1:] { // from an empty cell, a sync would remove the plan
		if want := map[bool]string{true: "pro", false: "(unknown)"}[record[5] == ""]; record[1] != want {
			t.Errorf("the incomplete file has %q", record)
		}
	}
	p.shows("list-note", "it lacks the usage of")
	p.list("", "The node "+testenv.Address(nodes[1].config.Port)+" could not be searched")
}

// TestConsoleChangesAreLoggedWithTheUser: the node that has the customer names who signed in, and an
// address that no header can change.
func TestConsoleChangesAreLoggedWithTheUser(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, 0, func(c *Config) {
		withConsolePolicies(t)(c)
		c.LogFile, c.ProtectedMode = "cell.log", false
	})
	for _, s := range nodes {
		dial(t, s).expect("ACL SETUSER ann on >secret ~* +cl.assign", "OK")
	}
	owner := slot.Of([]byte("acme")) * 2 / slot.Count
	for _, row := range []struct {
		at            int
		header, words string
		answer, from  string
	}{
		{owner, "Accept", `"BLOCK"`, "OK", " 127.0.0.1:"},
		{1 - owner, "Accept", `"EXEMPT"`, "OK", " 127.0.0.1:"},
		{owner, "X-Forwarded-For", `"PLAN","pro"`, "OK", " proxy@127.0.0.1:"},
		{1 - owner, "X-Forwarded-For", `"CYCLE","15"`, "open that node's console", " proxy@127.0.0.1:"}, // the last line stays
	} {
		body := `{"User":"ann","Password":"secret","Follow":true,"Words":["CL.ASSIGN","acme",` + row.words + `]}`
		if got := askWebAs(t, nodes[row.at], "localhost", "POST", "/command", body, row.header, "192.0.2.7"); !strings.Contains(got, row.answer) {
			t.Fatalf("%+v: %s", row, got)
		}
		content, err := os.ReadFile(filepath.Join(nodes[owner].config.Dir, "cell.log"))
		last := string(content[max(0, strings.LastIndex(string(content), "CL.ASSIGN")):])
		if last, _, _ = strings.Cut(last, "\n"); err != nil || !strings.Contains(last, "ann") || !strings.Contains(last, row.from) {
			t.Errorf("%+v: %s %v", row, last, err)
		}
	}
}
