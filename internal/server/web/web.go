package web

import (
	"context"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// A Port is the HTTP port of those who operate the server. It has goroutines of its own and takes no part in any loop's pass. It is
// open from the first moment of Serve to the last, so that it can tell of a long load and of a last snapshot.
type Port struct {
	Options
	server   http.Server
	serving  sync.WaitGroup
	closed   chan struct{}
	closing  sync.Once
	history  history
	sessions chan struct{} // the semaphore for maxConsoleCommands

	databases usedDatabases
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

// Options are what the port needs of a server. Its functions are called from many goroutines.
type Options struct {
	Listeners []net.Listener
	Log       *logging.Logger // gets what goes wrong
	Config    func() *config.Config
	ACL       *acl.Store
	Metrics   http.Handler // answers /metrics

	// Stats and UsedMemory feed the console's charts.
	Stats      *stats.Registry
	UsedMemory func() (bytes int64)

	// Obstacles returns why the server is not ready, or nothing if it is.
	Obstacles func() []string
	// Problems returns those of all nodes, for the console's header.
	Problems func() []health.Summary
	// Nodes returns the text of CLUSTER NODES, or false outside a cluster.
	Nodes func() (text string, inCluster bool)
	// Accept serves a connection as a client's, or refuses it.
	Accept func(conn net.Conn)
	// View returns the cluster's map, or nil outside a cluster.
	View func() *cluster.View
	// DialNode connects to another node of the map, and does not authenticate.
	DialNode func(ctx context.Context, node *cluster.Node) (net.Conn, error)
}

// Open begins to serve HTTP.
func Open(options Options) *Port {
	p := &Port{Options: options, closed: make(chan struct{}), sessions: make(chan struct{}, maxConsoleCommands)}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.Metrics)
	mux.HandleFunc("GET /healthz", answerHealth)
	mux.HandleFunc("GET /readyz", p.answerReadiness)
	p.serveConsole(mux)
	p.serving.Go(p.keepHistory)
	p.server.Handler = p.withProxyRoutes(mux)
	p.server.ReadTimeout, p.server.WriteTimeout, p.server.IdleTimeout = webPatience, webPatience, time.Minute
	p.server.MaxHeaderBytes = maxHeaderBytes
	p.server.ErrorLog = log.New(webLog{p.Log}, "", 0)
	p.server.ConnState = newWebConns().track
	for _, listener := range p.Listeners {
		p.Log.Notice("The console, metrics and health are on http://%s", listener.Addr())
		p.serving.Go(func() { _ = p.server.Serve(listener) }) // ends with close; the log has had any other error
	}
	return p
}

// Close ends the port and all its connections.
func (p *Port) Close() {
	p.closing.Do(func() { close(p.closed) })
	for _, listener := range p.Listeners {
		listener.Close()
	}
	_ = p.server.Close() // the listeners are closed already
	p.serving.Wait()
}

// webLog writes what net/http reports.
type webLog struct{ log *logging.Logger }

func (w webLog) Write(line []byte) (int, error) {
	w.log.Warning("metrics-port: %s", line[:max(0, len(line)-1)])
	return len(line), nil
}
