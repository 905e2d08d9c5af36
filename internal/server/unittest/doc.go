// Package unittest has what the packages below internal/server share in their tests, which run without a
// server: a configuration from lines of redis.conf, a log that can be read back, a running clock, and
// commands and replies as text.
package unittest
