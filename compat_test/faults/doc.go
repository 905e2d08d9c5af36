// Package faulttest runs clusters of real cellserver processes through faults, and checks what
// their clients were told. It has only tests, and they run only on Linux.
//
// Nodes reach each other through proxies on loopback addresses, so a test can cut a link or give
// one node's address to another. Clients bypass the proxies and call every node, whatever the slot
// map says: a node that wrongly believes it owns a key is always asked.
//
// # The bound
//
// The keys are buckets, sliding counters, logs, permits and counters of INCR, side by side in a slot.
// No key regains a token during a test, so the reply to an admitted call tells its ordinal: how
// many calls the key has admitted by that node's count. A call is confirmed if all replicas of its
// shard acknowledged it, by WAIT or under sync-replicas. For each key:
//
//  1. No two confirmed calls have the same ordinal, so confirmed calls never exceed the limit.
//  2. A call sent after another was confirmed has a higher ordinal, whichever node answers it.
//  3. No process gives consecutive ordinals to two calls between which another process admitted
//     one. This finds two deciders even when neither has a replica to confirm its calls.
//  4. No ordinal exceeds the number of calls that were admitted or left unanswered.
//
// # Conditions
//
// TestFaults applies rounds of faults. After each, every node must agree on the map, every replica
// must follow its master, and every key must be served. Its schedules keep to these conditions:
//
//   - cluster-lease is strict.
//   - If a node loses its keys, by a wiped disk or a restart without an AOF, the rest of its shard
//     stays up and connected in that round. With an AOF, any nodes may be killed, even all.
//   - A round wipes at most one disk.
//   - Single nodes fail during CLUSTER MIGRATION IMPORT, but no partition separates both masters
//     from their replicas. Any fault may hit a slot that MIGRATE has half moved, once the replicas
//     have that half.
//   - If all addresses are new and there are no hostnames, the operator sends CLUSTER MEET.
//
// # Running
//
//	CELLSERVER_ALL=1 CELLSERVER_FAULT_SEEDS=1-100 go test ./compat_test/faults -run TestFaults -parallel 4 -timeout 30m
//
// CELLSERVER_FAULT_SEEDS lists seeds and ranges, such as 3,10-12. A seed fixes the settings and the
// schedule, but not the timing of the processes. CELLSERVER_FAULT_BINARY is the absolute path of a
// server to test instead of the work tree's. A test that fails prints its steps and the nodes' logs.
package faulttest
