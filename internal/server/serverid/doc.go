// Package serverid has what the server says that it is: the Redis and the module that it stands in
// for, its build and its mode, and the random IDs of runs, histories, nodes and jobs.
//
// INFO, HELLO, the log and the headers of files all take these from here, so that they agree.
package serverid
