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

// This file serves the console: one page on the metrics port, for a person who wants to see how the limiter does. The page reads /metrics
// itself, so what it shows is what Prometheus gets. Only what is about single keys, and single nodes of a cluster, goes through here.

//go:embed console
var consoleFiles embed.FS

// consolePolicy lets the page load its own files, ask this server, and nothing else.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// consoleCommands are those that the page needs.
var consoleCommands = []string{"CL.TOP", "CL.INSPECT", "DEL"}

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
	Quoted         bool // keys are written as quoteKey does, in Words and in the answer's Keys
}

// A consoleAnswer has the reply or the error.
type consoleAnswer struct {
	Reply any          `json:"reply"`
	Error string       `json:"error,omitempty"`
	Keys  []consoleKey `json:"keys,omitempty"` // of CL.TOP, if the request has Quoted
}

// runForConsole runs a command for the page. running is the semaphore for maxConsoleCommands.
func (p *Port) runForConsole(w http.ResponseWriter, r *http.Request, running chan struct{}) {
	var request consoleRequest
	var answer consoleAnswer
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxConsoleRequest)).Decode(&request)
	switch {
	case err != nil:
	case len(request.Words) == 0 || !slices.Contains(consoleCommands, request.Words[0]):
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

func (p *Port) answerConsole(r *http.Request, request *consoleRequest) (answer consoleAnswer, err error) {
	peer, err := net.ResolveTCPAddr("tcp", r.RemoteAddr)
	if err != nil {
		return answer, err
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr) // net/http always sets it
	client, err := p.connect(peer, local)
	if err != nil {
		return answer, err
	}
	defer client.Close()
	if request.Password != "" {
		verified, err := p.signIn(client, cmp.Or(request.User, "default"), request.Password)
		if err != nil {
			return answer, err
		}
		if !verified && !namesNumber(r.Host) {
			return answer, errConsoleNoPassUser
		}
	}
	if _, err := client.do("SELECT", strconv.Itoa(request.DB)); err != nil {
		return answer, err
	}
	if request.Quoted {
		return p.doQuoted(client, request.Words)
	}
	answer.Reply, err = client.do(request.Words...)
	return answer, err
}

// signIn authenticates the client, and reports whether that has verified the password: AUTH accepts
// any password for a nopass user.
func (p *Port) signIn(client *consoleClient, name, password string) (verified bool, err error) {
	hasPassword := func() bool {
		user := p.ACL.User(name)
		return user != nil && !user.HasNoPassword()
	}
	hadPassword := hasPassword() // asked before and after, since the user may be changed meanwhile
	if _, err := client.do("AUTH", name, password); err != nil {
		time.Sleep(wrongPasswordPause)
		return false, err
	}
	return hadPassword && hasPassword(), nil
}
