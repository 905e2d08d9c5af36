// Package redischeck says whether cellserver can replace a running Redis or Valkey. It is
// `cellserver check URL`.
//
// It sends only commands that read, and that cellserver has too, so one run cannot change the answer
// of the next. What cellserver supports comes from the packages command, config, acl and keyspace.
//
// A finding is an obstacle, something that could not be seen, or a note. The answer is yes only if
// there are none of the first two kinds.
//
//	check.go               visits every master and replica
//	node.go info.go        one server's connection, and its INFO
//	commands.go            the commands that have been called, modules and functions
//	keys.go                databases, and the types and sizes of keys
//	settings.go            directives and ACL rules
//	report.go              the findings as text
package redischeck
