// Package respclient is the RESP2 and RESP3 client of the tests and benchmarks.
//
// Unlike a client library, it keeps the bytes of each reply, sends nothing of its own accord and
// never retries. It shares no code with package resp, so it can be used to check that package.
package respclient
