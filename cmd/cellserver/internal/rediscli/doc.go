// Package rediscli is the image's redis-cli. It sends one command, so that health checks that were
// written for Redis's image keep working.
//
// Its output and exit codes are those of redis-cli 7.0 without a terminal. Checks rely on two of
// that program's habits: an error reply such as NOAUTH exits with 0 unless -e is given, and the command
// is sent even after AUTH or SELECT has failed. Unlike that program, it gives up on a silent server,
// follows no redirect, and sends nothing but PING to the wrong database.
package rediscli
