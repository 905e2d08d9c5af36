// Package testwatch tells package limitertest what the Limiters on its servers do.
//
// A Limiter looks its URL up once, when it is made. So a test also watches the Limiter that an
// application makes by itself, and package limiter does not link the server.
package testwatch
