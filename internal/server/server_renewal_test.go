package server

import (
	"strings"
	"testing"
	"time"
)

// TestRenewedCertificateIsLoadedByDefault: new connections get it without a signal or a setting, and
// files that stay as they are cause no reload.
func TestRenewedCertificateIsLoadedByDefault(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		a := newAuthority(t)
		a.sign("node", a.cert)
		s, logged := startLogged(t, func(c *Config) { c.TLSPort, c.TLS = 7379, a.options("node", "no") })
		time.Sleep(time.Minute)
		renewed, _ := a.sign("node", a.cert)
		time.Sleep(6 * time.Second)
		if got := s.tls.Load().Certificates[0].Leaf; !got.Equal(renewed) {
			t.Errorf("the server presents certificate %v, want the renewed %v", got.SerialNumber, renewed.SerialNumber)
		}
		time.Sleep(time.Minute)
		if got := strings.Count(logged(), "Certificates reloaded"); got != 1 {
			t.Errorf("%d reloads for one renewal:\n%s", got, logged())
		}
	})
}
