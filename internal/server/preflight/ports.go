package preflight

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/config"
)

// CheckPorts returns why the ports could not be opened on any machine, or nil.
func CheckPorts(c *config.Config) error {
	switch {
	case c.Port == 0 && c.TLSPort == 0 && c.UnixSocket == "":
		return errors.New("the server would listen nowhere: set port, tls-port or unixsocket")
	case c.TLSPort != 0 && (c.TLS.CertFile == "" || c.TLS.KeyFile == ""):
		return errors.New("tls-port needs tls-cert-file and tls-key-file")
	case c.TLSPort != 0 && c.TLS.AuthClients != "no" && c.TLS.CACertFile+c.TLS.CACertDir == "":
		return errors.New("tls-port needs tls-ca-cert-file, tls-ca-cert-dir or tls-auth-clients no")
	}
	type port struct {
		directive string
		number    int
	}
	ports := []port{{"port", c.Port}, {"tls-port", c.TLSPort}, {"standalone-port", c.StandalonePort}, {"tls-standalone-port", c.TLSStandalonePort}}
	if slices.ContainsFunc(c.MetricsBind, func(address string) bool { return slices.Contains(c.Bind, address) }) {
		ports = append(ports, port{"metrics-port", c.MetricsPort})
	}
	takenBy := map[int]string{}
	for _, p := range ports {
		if other, taken := takenBy[p.number]; taken && p.number != 0 {
			return fmt.Errorf("%s and %s are both %d", other, p.directive, p.number)
		}
		takenBy[p.number] = p.directive
	}
	return nil
}
