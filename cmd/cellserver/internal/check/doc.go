// Package check is cellserver check.
//
// Its arguments select one of three checks: of data and policy files, of a server's configuration, or of a
// running Redis, for which package redischeck does the work.
package check
