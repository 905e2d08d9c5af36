// Package web serves metrics-port: /metrics, /healthz, /readyz and the console. It has goroutines of
// its own, and bounds how many connections and console commands there are at a time.
//
// It has no access to keys. The console runs commands as a client, on a connection within the process,
// so passwords, ACLs and protected-mode apply to it as to any other. In a cluster it follows
// redirections to other nodes, with the browser's credentials and never with this node's.
//
// A request that came through a reverse proxy counts as one from another machine, and needs a password.
// Below /proxy/ the port has the console for such a proxy, where the metrics need one too.
//
// # Connections and routes
//
// The port keeps 16 connections, and slow clients cannot lock out a probe. A 17th connection replaces
// the connection that has been idle longest. If more than half of the connections are in the middle of
// a request, it replaces the oldest of those instead.
//
// /history has the figures of the console's charts as JSON, and /cluster has a cluster node's CLUSTER
// NODES. /problems has those of all nodes, without the names of clients or users. These three are only for the
// page, and need a sign-in if the server has a password. /metrics, /healthz and /readyz do not, because scrapers and
// probes have none.
//
// # The console
//
// A change and the comparison of the caller's assignments with what the dialog showed are one
// transaction. Without the rights for that, or while the caller's slot moves, they are two round trips.
//
// The verdict on a caller or a key comes from package verdict, as in cellserver usage.
//
// To show a plain string, a user needs +getrange, and +pttl for its expiry. The shipped user support has neither,
// because GETRANGE could read all of an application's strings.
//
// The search never scans. It finds a key's algorithm by trying each one, so INFO errorstats counts some
// WRONGTYPE errors that are no failed decisions.
//
// To the master, a request that was passed on comes from another node. So that a browser does not gain
// a node's rights, it must have signed in with a password, unless it is on the node's own machine and
// tls-cluster is off. If the nodes reach each other over loopback, requests from other machines are
// never passed on, because they would get past protected-mode.
package web
