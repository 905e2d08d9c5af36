package store

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
)

// ErrLogin is wrapped by a Client.LoginError that is a reply of the server.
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

// rejectionIn returns the mistake in the URL or the TLS settings that an error in connecting shows, or nil.
// That takes something which the peer has sent. Silence or a closed connection may be an outage.
func rejectionIn(err error) error {
	reply, _ := err.(ReplyError)
	text := strings.TrimPrefix(string(reply), "ERR ")
	_, isPlain := errors.AsType[tls.RecordHeaderError](err)
	_, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	alert, isOfSocket := errors.AsType[*net.OpError](err)
	switch {
	case loginRejection.MatchString(text):
		return fmt.Errorf("%w: %s", ErrLogin, text)
	case isPlain:
		return fmt.Errorf("limiter: the store's port has no TLS, so use redis:// or its TLS port: %w", err)
	case isUnverified:
		return fmt.Errorf("limiter: the store's certificate must be for the URL's host, and from a trusted CA: %w", err)
	case isOfSocket && alert.Op == "remote error" && alert.Err.Error() != "tls: internal error":
		return fmt.Errorf("limiter: the store rejects the TLS settings, such as the client's certificate: %w", err)
	case errors.Is(err, errProtocol), errors.Is(err, errUnknownMasterSet):
		return fmt.Errorf("limiter: the URL must lead to cellserver: %w", err)
	}
	return nil
}

// noteFailure is given the error of each attempt to connect to a server or a Sentinel.
func (l *login) noteFailure(err error) {
	cause := rejectionIn(err)
	if l.worked.Load() || cause == nil {
		return
	}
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
