// Package badclients reports clients that cannot work as they are set up. Many limiters swallow an error
// and let every request pass, so the server's log and metrics may be the only sign.
//
// Its memory is fixed, and so is the number of lines that any flood can cause.
package badclients
