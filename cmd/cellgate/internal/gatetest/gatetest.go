package gatetest

import (
	"log/slog"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter"
)

// A Gate is a gate.Gate with its metrics.
type Gate struct {
	*gate.Gate
	Metrics *metrics.Metrics
}

// New returns a Gate with the rules of one file. If config has no Limiter, it counts in process.
func New(t testing.TB, config gate.Config, file string) Gate {
	t.Helper()
	if config.Limiter == nil {
		config.Limiter = NewLimiter(t, "")
	}
	config.Metrics = metrics.New(settings.Metrics{NearLimitRatio: 0.8})
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	g := Gate{gate.New(config), config.Metrics}
	g.Load(t, file)
	return g
}

// NewLimiter returns a Limiter for a URL.
func NewLimiter(t testing.TB, url string) *limiter.Limiter {
	t.Helper()
	l, err := limiter.New(limiter.Config{URL: url, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// StoreDown returns a Config whose store cannot be reached.
func StoreDown(t testing.TB) gate.Config {
	return gate.Config{Limiter: NewLimiter(t, "unix://"+filepath.ToSlash(t.TempDir())+"/none")}
}

// Load replaces the rules.
func (g Gate) Load(t testing.TB, file string) {
	t.Helper()
	parsed, err := rules.Parse("rules.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	set, err := rules.Compile([]*rules.File{parsed}, false)
	if err != nil {
		t.Fatal(err)
	}
	g.SetRules(set)
	g.Metrics.Loaded(set)
}

// Scrape returns the lines of the metrics that begin with prefix and are not 0, without the prefix.
func (g Gate) Scrape(prefix string) (lines []string) {
	w := httptest.NewRecorder()
	g.Metrics.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.SplitSeq(w.Body.String(), "\n") {
		if rest, ok := strings.CutPrefix(line, prefix); ok && !strings.HasSuffix(line, " 0") {
			lines = append(lines, rest)
		}
	}
	return lines
}
