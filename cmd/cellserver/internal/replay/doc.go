// Package replay is cellserver replay, which judges limits by the calls in logs.
//
// Package accesslog supplies the calls in the order of time. Each rule or policy is a trial with an engine
// of its own, whose clock follows the log. TestReplayRefusesAsTheServerDoes in package server compares the
// outcome with a server's.
//
// Suggestions take three passes: the callers' peaks give the rates, the rates give the bursts, and then
// the rules are tried like any other. Standard input can be read only once, so a spool keeps the calls.
package replay
