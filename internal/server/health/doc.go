// Package health knows whether callers get decisions, and whether they would after a failover. INFO
// health, the metric cellserver_problems and the console's header all come from one [Watch].
//
// It keeps the calls and errors of the last minute, and the profiles that other nodes have sent. A profile has
// digests of passwords, from which a weak one could be guessed. So only nodes get profiles, and a report
// has just the outcome of comparing them.
//
// A user that may run CL.TOP sees the address, name and user of a client that got an error. If the error came
// from a limiting command, it also sees the error's text, which can contain a key or a caller, or only the
// error's code under top-keys-privacy. It never sees the text of a script's error. Other users see only which
// kinds of problems exist.
package health
