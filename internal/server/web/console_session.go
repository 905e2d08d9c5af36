package web

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
)

// This file decides with which rights a browser's request runs.

const (
	// wrongPasswordPause slows down whoever tries passwords.
	wrongPasswordPause = time.Second
	// maxConsoleCommands is how many sessions run at a time. One outlives a connection that is closed
	// to make room, so maxWebConns bounds neither them nor the rate of password guesses.
	maxConsoleCommands = 16
)

var (
	errConsoleNeedsPassword = signInError{"NOAUTH", "a password is needed, as the console was not opened by an IP address or as localhost"}
	errProxyNeedsPassword   = signInError{"NOAUTH", "a password is needed, as the console was opened through a proxy"}
	errServerNeedsPassword  = signInError{"NOAUTH", "this server needs a password"}
	errConsoleBusy          = errors.New("too many console commands are running, try again")
)

// A signInError is the console's own reason to ask for a sign-in. The page shows the text as it is, and
// acts as it would on a server's error with that code.
type signInError struct{ code, text string }

func (e signInError) Error() string { return e.text }

// signInCode returns the code of a signInError, or "".
func signInCode(err error) string {
	own, _ := errors.AsType[signInError](err)
	return own.code
}

// sessionOptions are the fields that all requests of the page have.
type sessionOptions struct {
	User, Password string // no password: as a client that does not authenticate
	DB             int
}

func (o sessionOptions) options() sessionOptions { return o }
func (sessionOptions) check() error              { return nil }

// A consoleSession is the connection on which one request of a browser runs.
type consoleSession struct {
	client         *consoleClient
	others         map[nodeDatabase]nodeClient
	db             int // that client has selected
	browser        net.Addr
	user, password string
	verified       bool // the user has a password, and it is this one
}

func (s *consoleSession) close() {
	s.client.Close()
	for _, other := range s.others {
		if other.client != nil {
			other.client.Close()
		}
	}
}

func (s *consoleSession) selectDB(db int) error {
	_, err := s.client.do("SELECT", strconv.Itoa(db))
	if err == nil {
		s.db = db
	}
	return err
}

// inSession signs in for a request, and calls use unless that fails.
func (p *Port) inSession(r *http.Request, o sessionOptions, use func(*consoleSession) error) (err error) {
	s := &consoleSession{user: cmp.Or(o.User, "default"), password: o.Password, others: map[nodeDatabase]nodeClient{}}
	if s.browser, err = net.ResolveTCPAddr("tcp", r.RemoteAddr); err != nil {
		return err
	}
	var needsPassword error
	if isProxied(r) {
		s.browser, needsPassword = proxyAddress{s.browser}, errProxyNeedsPassword
	} else if !namesNumber(r.Host) {
		needsPassword = errConsoleNeedsPassword
	}
	// The server would refuse any command, but some answers need none, such as the list of masters.
	if s.password == "" && !p.ACL.Default().NeedsNoPassword() {
		return cmp.Or[error](needsPassword, errServerNeedsPassword)
	}
	if needsPassword != nil && s.password == "" {
		return needsPassword
	}
	select {
	case p.sessions <- struct{}{}:
		defer func() { <-p.sessions }()
	default:
		return errConsoleBusy
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr) // net/http always sets it
	if s.client, err = p.connect(s.browser, local); err != nil {
		return err
	}
	defer s.close()
	if s.password != "" {
		if err := p.signIn(s); err != nil {
			return err
		}
	}
	if needsPassword != nil && !s.verified {
		return fmt.Errorf("%w, and this user has none", needsPassword)
	}
	if o.DB != 0 { // so that a user of database 0 needs no right to SELECT
		if err := s.selectDB(o.DB); err != nil {
			return err
		}
	}
	return use(s)
}

// namesNumber reports whether a browser has reached the server by an IP address or as localhost. A page of any other site can give its own
// name this server's address, and would then count as the console (DNS rebinding).
func namesNumber(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return host == "localhost" || net.ParseIP(strings.Trim(host, "[]")) != nil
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

// denial returns why the session may not run a command, or nil. It goes by this node's users and
// sends nothing, since each attempt that fails would be an entry in the ACL LOG.
func (p *Port) denial(s *consoleSession, words []string, keys ...acl.Key) *acl.Denial {
	name := strings.ToLower(words[0])
	user := p.ACL.User(s.user)
	if user == nil {
		return &acl.Denial{Reason: acl.DeniedCommand, Object: name}
	}
	request := acl.Request{Keys: keys}
	request.Command, _ = p.ACL.Catalogue().ID(name)
	if len(words) > 1 {
		request.FirstArgument = []byte(words[1])
	}
	return p.ACL.Check(user, &request)
}
