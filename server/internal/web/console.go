package web

import (
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file serves the console: one page on the metrics port, for support and for operators. The page
// reads /metrics and /history without a password. What is about customers and keys goes to /command.

//go:embed console
var consoleFiles embed.FS

// consolePolicy lets the page load its own files, ask this server, and nothing else.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// isConsoleCommand reports whether the page needs the command.
func isConsoleCommand(words []string) bool {
	names := []string{"CL.TOP", "CL.INSPECT", "DEL", "CL.USAGE", "CL.RESET", "CL.ASSIGN", "CL.UNASSIGN"}
	return len(words) > 0 && slices.Contains(names, words[0]) || slices.Equal(words, []string{"CL.POLICY", "LIST"})
}

const (
	// maxConsoleRequest is enough for the longest key, escaped.
	maxConsoleRequest = 512 << 10
	// wrongPasswordPause slows down whoever tries passwords.
	wrongPasswordPause = time.Second
	// maxConsoleCommands is how many commands run at a time. A command outlives a connection that is
	// closed to make room, so maxWebConns bounds neither them nor the rate of password guesses.
	maxConsoleCommands = 16
)

var (
	errConsoleNeedsPassword = errors.New("a password is needed, as the console was not opened by an IP address or as localhost")
	errConsoleNoPassUser    = fmt.Errorf("%w, and this user has none", errConsoleNeedsPassword)
	errConsoleBusy          = errors.New("too many console commands are running, try again")
)

// serveConsole adds the console's pages.
func (p *Port) serveConsole(mux *http.ServeMux) {
	files, err := fs.Sub(consoleFiles, "console")
	if err != nil {
		panic("server: the console is missing: " + err.Error())
	}
	page := http.FileServerFS(files)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", consolePolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cache-Control", "no-cache")
		page.ServeHTTP(w, r)
	})
	mux.HandleFunc("GET /cluster", p.answerNodes)
	mux.Handle("GET /history", &p.history)
	running := make(chan struct{}, maxConsoleCommands)
	run := func(w http.ResponseWriter, r *http.Request) { p.runForConsole(w, r, running) }
	mux.Handle("POST /command", http.NewCrossOriginProtection().Handler(http.HandlerFunc(run)))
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
	User, Password string // no password: as a client that does not authenticate
	DB             int
	Words          []string
	Quoted         bool   // keys are written as quoteKey does, in Words and in the answer's Keys
	Follow         bool   // in a cluster, run the command at the node that has its key
	Limit          string // for CL.INSPECT, in place of the words after the key: see inspectArguments
}

// A consoleAnswer has the reply or the error.
type consoleAnswer struct {
	Reply any          `json:"reply"`
	Error string       `json:"error,omitempty"`
	Keys  []consoleKey `json:"keys,omitempty"`  // of CL.TOP, if the request has Quoted
	Usage object       `json:"usage,omitempty"` // in place of the reply of CL.USAGE, if the request has Quoted
	Limit string       `json:"limit,omitempty"` // the request's, as it was understood
}

// runForConsole runs a command for the page. running is the semaphore for maxConsoleCommands.
func (p *Port) runForConsole(w http.ResponseWriter, r *http.Request, running chan struct{}) {
	var request consoleRequest
	var answer consoleAnswer
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxConsoleRequest)).Decode(&request)
	switch {
	case err != nil:
	case !isConsoleCommand(request.Words):
		err = errors.New("the console may not use this command")
	case request.Password == "" && !namesNumber(r.Host):
		err = errConsoleNeedsPassword
	default:
		select {
		case running <- struct{}{}:
			answer, err = p.answerConsole(r, &request)
			<-running
		default:
			err = errConsoleBusy
		}
	}
	if err != nil {
		answer.Error = err.Error()
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // fails only if the browser has gone
}

// namesNumber reports whether a browser has reached the server by an IP address or as localhost. A page of any other site can give its own
// name this server's address, and would then count as the console (DNS rebinding).
func namesNumber(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return host == "localhost" || net.ParseIP(strings.Trim(host, "[]")) != nil
}

// A consoleSession is the connection on which one request of a browser runs.
type consoleSession struct {
	client         *consoleClient
	browser        net.Addr
	user, password string
	verified       bool // the user has a password, and it is this one
}

func (p *Port) answerConsole(r *http.Request, request *consoleRequest) (answer consoleAnswer, err error) {
	peer, err := net.ResolveTCPAddr("tcp", r.RemoteAddr)
	if err != nil {
		return answer, err
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr) // net/http always sets it
	s := &consoleSession{browser: peer, user: cmp.Or(request.User, "default"), password: request.Password}
	if s.client, err = p.connect(peer, local); err != nil {
		return answer, err
	}
	defer s.client.Close()
	if s.password != "" {
		if err := p.signIn(s); err != nil {
			return answer, err
		}
		if !s.verified && !namesNumber(r.Host) {
			return answer, errConsoleNoPassUser
		}
	}
	if request.DB != 0 { // so that a user of database 0 needs no right to SELECT
		if _, err := s.client.do("SELECT", strconv.Itoa(request.DB)); err != nil {
			return answer, err
		}
	}
	return p.run(s, request)
}

// run runs the request's command, and adds to the reply what the page cannot work out itself.
func (p *Port) run(s *consoleSession, request *consoleRequest) (answer consoleAnswer, err error) {
	words := request.Words
	if request.Quoted {
		if words[0] == "CL.TOP" {
			return p.rank(s.client, words)
		}
		for i := range words {
			if words[i], err = unquoteKey(words[i]); err != nil {
				return answer, err
			}
		}
	}
	if words[0] == "CL.INSPECT" && request.Limit != "" {
		var arguments []string
		if arguments, answer.Limit, err = inspectArguments(request.Limit); err != nil {
			return answer, err
		}
		words = append(words, arguments...)
	}
	answer.Reply, err = s.client.do(words...)
	if err != nil && request.Follow {
		answer.Reply, err = p.follow(s, words, err)
	}
	if err == nil && request.Quoted && words[0] == "CL.USAGE" {
		answer.Reply, answer.Usage = nil, describeUsage(words[1], answer.Reply, time.Now())
	}
	return answer, err
}

// signIn authenticates the session's client. AUTH accepts any password for a nopass user, which
// leaves the session unverified.
func (p *Port) signIn(s *consoleSession) error {
	hasPassword := func() bool {
		user := p.ACL.User(s.user)
		return user != nil && !user.HasNoPassword()
	}
	hadPassword := hasPassword() // asked before and after, since the user may be changed meanwhile
	if err := s.client.authenticate(s.user, s.password); err != nil {
		return err
	}
	s.verified = hadPassword && hasPassword()
	return nil
}
