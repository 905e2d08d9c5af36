package server

import (
	"net"
	"strings"
)

// warnOfExposure warns if the server listens for other machines and has no password: either anyone there can use it, or
// protected-mode turns everyone there away, which looks like a broken network to them.
func (s *Server) warnOfExposure() {
	if !s.acl.Default().NeedsNoPassword() {
		return
	}
	public := publicAddresses(s.listeners.Plain)
	if s.protects() || s.config().TLS.AuthClients != "yes" { // else certificates keep strangers out
		public = append(public, publicAddresses(s.listeners.TLS)...)
	}
	switch at := strings.Join(public, ", "); {
	case at == "":
	case s.protects():
		s.log.Warning("There is no password, so protected-mode turns away clients of other machines at %s. "+
			"Add --requirepass PASSWORD to the server's command, or define users. If you trust the whole network, add --protected-mode no", at)
	default:
		s.log.Warning("WARNING: anyone who reaches %s can use up, reset and read all limits: there is no password, and protected-mode is off", at)
	}
}

// publicAddresses returns the addresses that are not only for this machine.
func publicAddresses(listeners []net.Listener) (public []string) {
	for _, listener := range listeners {
		if address, isTCP := listener.Addr().(*net.TCPAddr); isTCP && !address.IP.IsLoopback() {
			public = append(public, address.String())
		}
	}
	return public
}
