package server

import (
	"strings"
	"testing"
)

func TestDeprecatedReloadCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	a.sign("server", a.cert)
	s := startTLS(t, nil, a.options("server", "no"))
	renewed, _ := a.sign("server", a.cert)
	s.ReloadCertificates()
	_, conn, err := a.dialTLS(s, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	if !conn.ConnectionState().PeerCertificates[0].Equal(renewed) {
		t.Error("the old certificate is still in use")
	}
}

func TestDeprecatedUsage(t *testing.T) {
	t.Parallel()
	if got := Usage(); !strings.HasPrefix(got, "Usage: cellserver ") || !strings.Contains(got, "\n  --port ") {
		t.Errorf("got\n%s", got)
	}
}
