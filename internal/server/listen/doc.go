// Package listen opens the addresses of the configuration: port, tls-port, unixsocket,
// metrics-port and the standalone ports. It opens all of them or none, and says why in Redis's words.
//
// It accepts nothing: the loops do that through package netio, and package web for the metrics port.
package listen
