package web

import (
	"embed"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// This file serves the console: one page on the metrics port, for support and for operators. The page
// gets the server's own state, and posts what is about customers and keys.

//go:embed console
var consoleFiles embed.FS

// consolePolicy lets the page load its own files, ask this server, and nothing else.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

var errConsoleCommand = errors.New("the console may not use this command")

// isConsoleCommand reports whether the page needs the command.
func isConsoleCommand(words []string) bool {
	names := []string{"CL.TOP", "CL.INSPECT", "DEL", "CL.USAGE", "CL.RESET", "CL.ASSIGN", "CL.UNASSIGN"}
	isReport := slices.Equal(words, []string{"CL.POLICY", "LIST"}) || slices.Equal(words, []string{"INFO", "health"})
	return isReport || (len(words) > 0 && slices.Contains(names, words[0]))
}

// maxConsoleRequest is enough for the longest key, escaped.
const maxConsoleRequest = 512 << 10

// pagePattern is the route of the page's own files.
const pagePattern = "GET /"

// serveConsole adds the console's pages.
func (p *Port) serveConsole(mux *http.ServeMux) {
	files, err := fs.Sub(consoleFiles, "console")
	if err != nil {
		panic("server: the console is missing: " + err.Error())
	}
	page := http.FileServerFS(files)
	mux.HandleFunc(pagePattern, func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", consolePolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cache-Control", "no-cache")
		page.ServeHTTP(w, r)
	})
	mux.Handle("GET /cluster", p.behindPassword(p.answerNodes))
	mux.Handle("GET /problems", p.behindPassword(p.answerProblems))
	mux.Handle("GET /history", p.behindPassword(p.history.ServeHTTP))
	mux.Handle("POST /command", posted(p, p.run))
	mux.Handle("POST /masters", posted(p, p.listMasters))
	mux.Handle("POST /scan", posted(p, p.scan))
	mux.Handle("POST /rows", posted(p, p.describeRows))
	mux.Handle("POST /preview", posted(p, p.preview))
	mux.Handle("POST /change", posted(p, p.change))
	mux.Handle("POST /customer", posted(p, p.findCustomer))
	mux.Handle("POST /key", posted(p, p.findKey))
	mux.Handle("POST /standing", posted(p, p.judgeKey))
	mux.Handle("POST /ranking", posted(p, p.rankAll))
}

// answerNodes answers /cluster as CLUSTER NODES does.
func (p *Port) answerNodes(w http.ResponseWriter, r *http.Request) {
	nodes, inCluster := p.Nodes()
	if !inCluster {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8") // or else a browser might take a hostname for HTML
	_, _ = io.WriteString(w, nodes)                             // fails only if the browser has gone
}

// A consoleRequest is a command of the page, with the user to run it as.
type consoleRequest struct {
	sessionOptions
	Words  []string
	Quoted bool // keys are written as describe.Name does, in Words and in the answer's Keys
	Follow bool // in a cluster, run the command at the node that has its key
}

// A consoleAnswer has the reply or the error.
type consoleAnswer struct {
	Reply any                  `json:"reply"`
	Error string               `json:"error,omitempty"`
	Code  string               `json:"code,omitempty"` // of a signInError
	Keys  []describe.RankedKey `json:"keys,omitempty"` // of CL.TOP, if the request has Quoted

	IsUnanswered bool `json:"unanswered,omitempty"` // the error is a lostReply
}

// check refuses a command that the console does not run.
func (r consoleRequest) check() error {
	if !isConsoleCommand(r.Words) {
		return errConsoleCommand
	}
	return nil
}

// A pageRequest is what the page posts, as JSON.
type pageRequest interface {
	options() sessionOptions
	check() error // before a session begins
}

// posted makes the handler of a request that is answered in a session. An error is sent as a
// consoleAnswer.
func posted[R pageRequest, A any](p *Port, respond func(*consoleSession, R) (A, error)) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request R
		var answer any
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxConsoleRequest)).Decode(&request)
		if err == nil {
			err = request.check()
		}
		if err == nil {
			err = p.inSession(r, request.options(), func(s *consoleSession) (err error) {
				answer, err = respond(s, request)
				return err
			})
		}
		if err != nil {
			_, isLost := errors.AsType[lostReply](err)
			answer = consoleAnswer{Error: err.Error(), Code: signInCode(err), IsUnanswered: isLost}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer) // fails only if the browser has gone
	}))
}

// run runs the request's command, and adds to the reply what the page cannot work out itself.
func (p *Port) run(s *consoleSession, request consoleRequest) (answer consoleAnswer, err error) {
	words := request.Words
	if request.Quoted {
		if words[0] == "CL.TOP" {
			return p.rank(s, words)
		}
		for i := range words {
			if words[i], err = describe.ParseName(words[i]); err != nil {
				return answer, err
			}
		}
	}
	if err := refuseDoubtfulOverride(words); err != nil {
		return answer, err
	}
	answer.Reply, err = s.client.do(words...)
	if err != nil && request.Follow {
		answer.Reply, err = p.follow(s, words, err)
	}
	return answer, err
}
