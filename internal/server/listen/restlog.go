package listen

import (
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/logging"
)

// restLogEvery is how often the server logs that it has paused accepting: the error may last for a long time.
const restLogEvery = 10 * time.Second

// RestLog logs errors of accepting, but only once per restLogEvery.
type RestLog struct {
	Log  *logging.Logger
	mu   sync.Mutex
	last time.Time
}

// Tell logs an error, unless one was logged lately.
func (r *RestLog) Tell(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); now.Sub(r.last) >= restLogEvery {
		r.last = now
		r.Log.Warning("accept: %v; trying again every %v", err, netio.AcceptPause)
	}
}
