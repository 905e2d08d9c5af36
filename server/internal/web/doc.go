// Package web serves metrics-port: /metrics, /healthz, /readyz and the console. It has goroutines of
// its own, and bounds how many connections and console commands there are at a time.
//
// It has no access to keys. The console runs commands as a client, on a connection within the process,
// so passwords, ACLs and protected-mode apply to it as to any other. In a cluster it follows
// redirections to other nodes, with the browser's credentials and never with this node's.
//
// A request that came through a reverse proxy counts as one from another machine, and needs a password.
// Below /proxy/ the port has the console for such a proxy, where the metrics need one too.
package web
