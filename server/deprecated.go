package server

import "github.com/cellserver/cellserver/config"

// ReloadCertificates reads the files of the tls- directives again, for new connections. If that
// fails, it logs a warning and keeps the old certificates.
//
// Deprecated: Use [Server.Reload], which also notifies systemd.
func (s *Server) ReloadCertificates() { s.reloadCertificates() }

// Usage returns a help text for a program that passes its arguments to Config.Load.
//
// Deprecated: Build the text from [config.Options].
func Usage() string {
	return "Usage: cellserver [/path/to/redis.conf | -] [--directive value]... [-]\n\n" + config.Help()
}
