// Package staging holds the entries of an RDB file while it is read, and hands them back grouped by
// their place in the tables.
//
// Storing entries as they come moves each some five times while its table grows, and misses the
// cache for each. Given a whole partition, a table makes room for it once, and fills memory that is
// in the cache. Only entries that have arrived are counted. So nothing depends on the number of keys
// that a file claims, on how many of them have expired, or on the tables and slots that they are in.
//
// An entry takes about as much memory here as in a table, and gives it back when it is stored.
package staging
