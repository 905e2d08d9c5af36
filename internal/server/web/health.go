package web

import (
	"encoding/json"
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

func (p *Port) answerProblems(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(p.Problems()) // fails only if the browser has gone
}
