package server

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/process"
)

// reloadTLS reads the certificates again. Existing connections continue; new ones use the new certificates. If it returns an
// error, nothing has changed.
func (s *Server) reloadTLS(options config.TLSOptions) error {
	config, err := s.renewal.Load(&options)
	if err == nil {
		s.tls.Store(config)
	}
	return err
}

// Reload reloads the certificates and the policy file, on SIGHUP. It tells systemd when that is done, for units with Type=notify-reload.
func (s *Server) Reload() {
	if s.store.IsLoading() { // READY would also mean that loading is done
		s.reloadFiles()
		return
	}
	process.TellSupervisor(s.config(), s.log, fmt.Sprintf("RELOADING=1\nMONOTONIC_USEC=%d\n", process.MonotonicMicros()))
	s.reloadFiles()
	process.TellSupervisor(s.config(), s.log, process.IsReady)
}

// watchCertificates applies tls-auto-reload-interval, until the loops end.
func (s *Server) watchCertificates() {
	s.renewal.Watch(s.config, s.stopped, func() {
		s.setting.Lock() // or it could undo a CONFIG SET
		defer s.setting.Unlock()
		s.reloadCertificates()
	})
}

// watchPasswords follows the changes in password-dir, until the loops end.
func (s *Server) watchPasswords() {
	s.passwords.Watch(s.stopped, func(password string) error {
		return s.set([]config.Pair{{Name: "masterauth", Value: password}}, false)
	})
}

func (s *Server) reloadFiles() {
	s.reloadCertificates()
	s.policies.Refresh()
}

// reloadCertificates reads the files of the tls- directives again, for new connections. If that fails, it logs a warning and
// keeps the old certificates.
func (s *Server) reloadCertificates() {
	config := s.config()
	const kept = "Could not reload the certificates, the old ones remain in use: %v"
	if err := peer.CheckWhole(peer.TLSOptions(config)); err != nil {
		s.log.Warning(kept, err)
		return
	}
	peer.Remember(config)
	if err := peer.CheckClientCertificate(config, s.log); err != nil {
		s.log.Warning("Connections to other servers go on with the old client certificate: %v", err)
	}
	if config.TLSPort == 0 {
		return
	}
	if err := s.reloadTLS(peer.TLSOptions(config)); err != nil {
		s.log.Warning(kept, err)
		return
	}
	s.log.Notice("Certificates reloaded.")
}
