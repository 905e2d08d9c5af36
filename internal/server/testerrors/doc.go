// Package testerrors keeps the error replies to calls, on a server with test-mode. The libraries' test
// helpers read them, so that a test fails for a mistake even if its client hides that behind a
// fallback, or runs in another process.
package testerrors
