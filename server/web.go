package server

import (
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/cellserver/cellserver/server/internal/logging"
)

// web is the HTTP port of those who operate the server. It has goroutines of its own and takes no part in any loop's pass. It is
// open from the first moment of Serve to the last, so that it can tell of a long load and of a last snapshot.
type web struct {
	listeners []net.Listener
	server    http.Server
	serving   sync.WaitGroup
}

const (
	// maxWebConns is how many connections the port serves at a time: enough for a few Prometheus servers and browsers, and few
	// beside the files that are reserved for other things than clients.
	maxWebConns = 16
	// webPatience is how long a request or its answer may take. Prometheus gives up after 10 seconds.
	webPatience = 15 * time.Second
	// maxHeaderBytes is ample for a browser's headers.
	maxHeaderBytes = 16 << 10
)

// open begins to serve HTTP. The log gets what goes wrong there.
func (w *web) open(to *logging.Logger) {
	w.server.ReadTimeout, w.server.WriteTimeout, w.server.IdleTimeout = webPatience, webPatience, time.Minute
	w.server.MaxHeaderBytes = maxHeaderBytes
	w.server.ErrorLog = log.New(webLog{to}, "", 0)
	w.server.ConnState = newWebConns().track
	for _, listener := range w.listeners {
		to.Notice("The console, metrics and health are on http://%s", listener.Addr())
		w.serving.Go(func() { _ = w.server.Serve(listener) }) // ends with close; the log has had any other error
	}
}

// close ends the port and all its connections.
func (w *web) close() {
	for _, listener := range w.listeners {
		listener.Close()
	}
	_ = w.server.Close() // the listeners are closed already
	w.serving.Wait()
}

// webLog writes what net/http reports.
type webLog struct{ log *logging.Logger }

func (w webLog) Write(line []byte) (int, error) {
	w.log.Warning("metrics-port: %s", line[:max(0, len(line)-1)])
	return len(line), nil
}
