// Package consoletest has only tests. They start whole servers in the test's process, and use the
// console over HTTP. At level all they also use it in Chromium and behind nginx:
//
//	CELLSERVER_ALL=1 go test ./internal/server/web/consoletest
//
// The servers' time of decisions stands still, so no key expires because the machine is slow.
// server.TestHooks provides for that, and for the little else that a client cannot do.
package consoletest
