// Package clustercmd answers CLUSTER: the subcommands that show a cluster, those that change it, and
// those that move ranges of slots. It checks arguments and words the replies as Redis and Valkey do.
// Packages cluster and consensus decide on the changes and replicate them.
//
// A command runs on its client's loop. Whatever waits for other nodes goes through
// [Caller.InBackground], and the reply comes once this node has the change.
package clustercmd
