// Package compat has no code. The packages below it test the built programs from outside, with real
// clients, proxies and peers. Each has one subject, and CONTRIBUTING.md lists them. What they share is
// in internal/harness.
package compat
