package store

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
)

// ErrLogin is wrapped by Client.LoginError.
var ErrLogin = errors.New("limiter: the store rejects the login in the URL")

// loginRejection matches the replies to a handshake that are about its user, password or database,
// without "ERR". Others, as for too many clients, can pass without anybody's help.
var loginRejection = regexp.MustCompile(`^(WRONGPASS|NOAUTH|NOPERM|DENIED|AUTH|SELECT|DB index) `)

// A login tells a mistake in the URL from an outage. Once a master has accepted the login, a rejection is
// an outage, so that a botched change of passwords stops no site.
type login struct {
	rejected func(cause error) // is told of the first rejection, unless the login has worked

	worked    atomic.Bool
	rejection atomic.Pointer[error]
}

// noteFailure is given the error of each attempt to connect to a server or a Sentinel.
func (l *login) noteFailure(err error) {
	reply, _ := err.(ReplyError)
	text := strings.TrimPrefix(string(reply), "ERR ")
	if l.worked.Load() || !loginRejection.MatchString(text) {
		return
	}
	cause := fmt.Errorf("%w: %s", ErrLogin, text)
	if l.rejection.Swap(&cause) == nil {
		l.rejected(cause)
	}
}

// LoginError returns the latest rejection of a login that has never worked, or nil.
func (c *Client) LoginError() error {
	if cause := c.login.rejection.Load(); cause != nil && !c.login.worked.Load() {
		return *cause
	}
	return nil
}
