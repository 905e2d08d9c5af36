package web

import (
	"fmt"
	"net/http"
	"strings"
)

// answerHealth answers /healthz: the process lives.
func answerHealth(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// answerReadiness answers /readyz with 200, or with 503 and the reasons.
func (p *Port) answerReadiness(w http.ResponseWriter, _ *http.Request) {
	if obstacles := p.Obstacles(); len(obstacles) > 0 {
		http.Error(w, strings.Join(obstacles, "\n"), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}
