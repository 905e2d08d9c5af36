// Package aclcmd answers the subcommands of ACL that show and change users, and connects users to the
// configuration: it loads them at the start and writes them for CONFIG REWRITE.
//
// The rules are those of package acl. Checking a command against them is up to package server, which
// therefore also answers ACL WHOAMI and ACL DRYRUN.
//
// If the line of the user default has only hashes, they may record a change by ACL SETUSER. They then
// override requirepass, and the server logs a warning.
//
// # The shipped users
//
// The file deploy/chart/users.acl cannot have comments, so its reasons are here. The users app and support
// work with stock Redis clients. Those need ECHO and INFO, and the .NET client also needs the channel and the
// key that have Booksleeve in their names. No user may run KEYS or SCAN, which would list the callers. DEL
// and the string commands are kept from keys that begin with cl:, where they could remove a caller's plan
// without leaving a line in the server log.
package aclcmd
