// Package scriptlog is the form in which loaded scripts travel in the AOF and the replication stream:
//
//	DEL cellserver:script "cellserver:script:load:LENGTH:OFFSET:TEXT"
//	DEL cellserver:script cellserver:script:drop:SHA1
//	DEL cellserver:script cellserver:script:flush
//
// Redis and earlier releases take these for the deletion of keys that do not exist. No change of a key is
// encoded as a DEL of two keys, so no client of a cellserver can forge one. A long script takes several
// records, since a block of the AOF has a maximum size.
//
// Replaying records on a state that includes some of them gives the same result, as it does for keys.
package scriptlog
