// Package health knows whether callers get decisions, and whether they would after a failover. INFO
// health, the metric cellserver_problems and the console's header all come from one [Watch].
//
// It keeps the calls and errors of the last minute, and the profiles that other nodes have sent. A profile has
// digests of passwords, from which a weak one could be guessed. So only nodes get profiles, and a report
// has just the outcome of comparing them.
package health
