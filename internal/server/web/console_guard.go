package web

import (
	"net/http"
	"net/url"
)

// This file asks for a password on the routes that run no command, and that the server would therefore not protect.

const (
	// signInHeader has User and Password as a query string. Authorization may be a proxy's own.
	signInHeader = "Cellserver-Sign-In"
	// codeHeader has the code of a signInError, where the answer is no JSON.
	codeHeader = "Cellserver-Code"
)

// behindPassword makes a route need a sign-in whenever the server's clients need one.
func (p *Port) behindPassword(route http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		isAdmitted := r.Context().Value(belowProxyPath{}) != nil // by withProxyRoutes
		if isAdmitted || p.ACL.Default().NeedsNoPassword() || p.admit(w, r) {
			route(w, r)
		}
	}
}

// admit reports whether the server accepts the user and the password of a request. If not, it has answered the request.
func (p *Port) admit(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Set("Cache-Control", "no-store")
	sent, _ := url.ParseQuery(r.Header.Get(signInHeader)) // what is malformed is missing
	o := sessionOptions{User: sent.Get("User"), Password: sent.Get("Password")}
	err := p.inSession(r, o, func(*consoleSession) error { return nil })
	if err != nil {
		w.Header().Set(codeHeader, signInCode(err))
		http.Error(w, err.Error(), http.StatusForbidden)
	}
	return err == nil
}
