// Package aclcmd answers the subcommands of ACL that show and change users, and connects users to the
// configuration: it loads them at the start and writes them for CONFIG REWRITE.
//
// The rules are those of package acl. Checking a command against them is up to package server, which
// therefore also answers ACL WHOAMI and ACL DRYRUN.
package aclcmd
