// Package storeconn reads a store's URL and dials its servers, with or without TLS. The library and the
// command-line tools both use it, so a URL and a certificate that suit one suit the other.
//
// The library puts its own queues and breakers on the connections. A tool calls [Open].
package storeconn
