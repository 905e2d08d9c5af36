package limiter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/unlisted"
	"github.com/cellserver/cellserver/limiter/internal/store"
	"github.com/cellserver/cellserver/limiter/internal/undecided"
)

// This file tells a mistake in the setup from an outage. A mistake does not pass by itself, so each process
// would count on its own for good. Therefore only a limit that fails open allows calls.

// ErrMisconfigured is wrapped by the Err of a call that a mistake in the setup has kept from the store. Such a call
// is refused, unless its limits fail open. These are mistakes:
//
//   - The store rejects the connection, and has never accepted one. See [Limiter.LoginError].
//   - The store rejects a limit or policy that it has never decided for this Limiter, because it lacks the policy
//     or the command, or because the user lacks a permission.
//   - The call is counted by the address of a proxy that the program has not listed. See httplimit.ClientAddress.
var ErrMisconfigured = errors.New("limiter: the setup is wrong")

func (s *Status) nameInStore() undecided.Name {
	return undecided.Name{Text: cmp.Or(s.Policy, s.Name), IsPolicy: s.Policy != ""}
}

// noteDecided records the limits of the program that the store has decided. readPolicyReply records policies,
// since an exempt caller's have no Status.
func (r *remote) noteDecided(d *Decision) {
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Policy == "" && (s.Source == SourceStore || s.Source == SourceLease) {
			r.mistakes.Decided(s.nameInStore())
		}
	}
}

// mistakeIn returns the mistake, if any, of a limit or policy for which the store has failed.
func (l *Limiter) mistakeIn(name undecided.Name, failure error) error {
	if l.remote == nil {
		return nil
	}
	if err := l.LoginError(); err != nil {
		return err
	}
	return l.remote.mistakes.Of(name, failure)
}

// failureMode returns how a limit is decided for which the store has failed.
func (r *request) failureMode(s *Status, failure error) FailureMode {
	mistake := r.mistakeIn(s.nameInStore(), failure)
	if mistake == nil {
		return s.OnFailure
	}
	if r.Err = misconfigured(mistake); s.OnFailure == FailOpen {
		return FailOpen
	}
	return FailClosed
}

// misconfigured returns an ErrMisconfigured with the remedy for its cause.
func misconfigured(cause error) error {
	var remedy string
	switch {
	case errors.Is(cause, ErrMisconfigured):
		return cause
	case store.NeedsReserve(cause):
		remedy = "; use Reserve, for which the URL's user needs +cl.reserve and +cl.settle"
	case errors.Is(cause, ErrUnknownPolicy):
		remedy = "; check the policy's name, and start the server with --policy-file"
	case store.Replied(cause, "NOPERM"):
		remedy = "; give the URL's user that permission"
	case errors.Is(cause, ErrUnsupported):
		remedy = "; the URL must lead to a current cellserver"
	}
	return fmt.Errorf("%w: %w%s", ErrMisconfigured, cause, remedy)
}

// decideIfUnlisted concludes a call that is counted by the address of a proxy which nobody has listed, and reports
// whether it is one. It takes no tokens, since they would be the proxy's.
func (r *request) decideIfUnlisted() bool {
	var proxy *unlisted.Error
	for i := range r.Limits {
		proxy = cmp.Or(proxy, unlisted.Find(r.Limits[i].Key))
	}
	for i := range r.policies {
		proxy = cmp.Or(proxy, unlisted.Find(r.policies[i].Key))
	}
	if proxy == nil {
		return false
	}
	r.Err = misconfigured(proxy)
	r.log.unlistedProxy(r.start, r.Err)
	for i := range r.policies {
		p := &r.policies[i]
		r.Limits = append(r.Limits, p.status(Limit{Name: p.Name}, ""))
		if p.failsOpen() {
			r.Limits[len(r.Limits)-1].OnFailure = FailOpen
		}
	}
	for i := range r.Limits {
		s := &r.Limits[i]
		if s.Source = SourceFailClosed; s.OnFailure == FailOpen {
			s.Source = SourceFailOpen
		}
		r.consider(i)
	}
	r.conclude()
	return true
}

// failsOpen reports whether a failure of the store would allow the call whatever it has used.
func (p *policyCall) failsOpen() bool {
	switch {
	case p.last.Rules != nil:
		return !slices.ContainsFunc(p.last.Rules.limits, func(lim policyLimit) bool { return lim.OnFailure != FailOpen })
	case len(p.Fallback) > 0 && p.OnFailure == FailLocal:
		return !slices.ContainsFunc(p.Fallback, func(lim Limit) bool { return lim.OnFailure != FailOpen })
	}
	return p.OnFailure == FailOpen
}
