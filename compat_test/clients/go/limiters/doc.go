// Command limiters takes the steps under "Limiter libraries" in compat_test/clients/README.md with
// the Go library that its argument names. main.go has the steps that are the same for all, and each
// library has a file.
package main
