package chromium

import (
	"bufio"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A Page is the one page of a browser that lives as long as the test.
type Page struct {
	t        testing.TB
	to       *os.File
	from     *bufio.Reader
	session  string
	id       int
	Problems []string // errors that the page has logged, such as violations of its policy
}

// Open starts a browser, of which this is the path, with an empty page.
func Open(t testing.TB, program string) *Page {
	t.Helper()
	browserReads, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	from, browserWrites, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := testenv.Command(program, "--headless=new", "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-first-run", "--user-data-dir="+t.TempDir())
	cmd.ExtraFiles = []*os.File{browserReads, browserWrites} // descriptors 3 and 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	browserReads.Close()
	browserWrites.Close()
	p := &Page{t: t, to: to, from: bufio.NewReader(from)}
	t.Cleanup(func() {
		p.Call("Browser.close", nil)
		_ = cmd.Wait() // how it ends does not matter
		to.Close()
		from.Close()
	})
	target := p.Call("Target.createTarget", map[string]any{"url": "about:blank"})["targetId"]
	p.session = p.Call("Target.attachToTarget", map[string]any{"targetId": target, "flatten": true})["sessionId"].(string)
	p.Call("Runtime.enable", nil)
	p.Call("Log.enable", nil)
	return p
}

// Call calls a method and returns its result.
func (p *Page) Call(method string, params map[string]any) map[string]any {
	p.t.Helper()
	p.id++
	request := map[string]any{"id": p.id, "method": method}
	if params != nil {
		request["params"] = params
	}
	if p.session != "" && !strings.HasPrefix(method, "Browser.") {
		request["sessionId"] = p.session
	}
	text, err := json.Marshal(request)
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err := p.to.Write(append(text, 0)); err != nil {
		p.t.Fatal("chromium has ended: ", err)
	}
	for {
		text, err := p.from.ReadBytes(0)
		if err != nil {
			p.t.Fatal("chromium has ended: ", err)
		}
		var message struct {
			ID     int
			Method string
			Result map[string]any
			Error  *struct{ Message string }
		}
		if err := json.Unmarshal(text[:len(text)-1], &message); err != nil {
			p.t.Fatal(err)
		}
		switch {
		case message.Method == "Runtime.exceptionThrown" || message.Method == "Log.entryAdded":
			p.Problems = append(p.Problems, string(text[:len(text)-1]))
		case message.ID != p.id:
		case message.Error != nil:
			p.t.Fatalf("%s: %s", method, message.Error.Message)
		default:
			return message.Result
		}
	}
}

// Eval returns the value of an expression in the page, as text.
func (p *Page) Eval(expression string) string {
	p.t.Helper()
	result := p.Call("Runtime.evaluate", map[string]any{"expression": "String(" + expression + ")", "awaitPromise": true})
	if thrown := result["exceptionDetails"]; thrown != nil {
		p.t.Fatalf("%s: %v", expression, thrown)
	}
	return result["result"].(map[string]any)["value"].(string)
}
