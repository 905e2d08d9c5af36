package config

import "slices"

// missing are the directives of Redis 7.0 that may concern the operator of a rate limiter, and that are not implemented. Their
// values are checked, kept and shown.
var missing = areMissing([]directive{
	{name: "active-expire-effort", kind: integer{1, 10}, value: "1"},
	{name: "aof-disable-auto-gc", kind: boolean{}, value: "no"},
	{name: "aof-rewrite-incremental-fsync", kind: boolean{}, value: "yes"},
	{name: "aof-slack-percent", kind: percentage{}, value: "0"}, // not of Redis: files from cellserver 1.1.0 and before have it
	{name: "aof-timestamp-enabled", kind: boolean{}, value: "no"},
	{name: "aof-use-rdb-preamble", kind: boolean{}, value: "yes"},
	{name: "aof_rewrite_cpulist", later: "aof-rewrite-cpulist", kind: anyText, when: atStart},
	{name: "bgsave_cpulist", later: "bgsave-cpulist", kind: anyText, when: atStart},
	{name: "bio_cpulist", later: "bio-cpulist", kind: anyText, when: atStart},
	{name: "cluster-allow-pubsubshard-when-down", kind: boolean{}, value: "yes"},
	{name: "cluster-allow-replica-migration", kind: boolean{}, value: "yes"},
	{name: "cluster-announce-bus-port", kind: port, value: "0"},
	{name: "cluster-link-sendbuf-limit", kind: anyBytes, value: "0"},
	{name: "cluster-migration-barrier", kind: count, value: "1"},
	{name: "cluster-port", kind: port, value: "0", when: atStart},
	{name: "io-threads", kind: integer{1, 256}, value: "1", when: atStart},
	{name: "io-threads-do-reads", kind: boolean{}, value: "no", when: atStart},
	{name: "lfu-decay-time", kind: count, value: "1"},
	{name: "lfu-log-factor", kind: count, value: "10"},
	{name: "maxmemory-eviction-tenacity", kind: integer{0, 100}, value: "10"},
	{name: "maxmemory-samples", kind: integer{1, maxInt}, value: "5"},
	{name: "no-appendfsync-on-rewrite", kind: boolean{}, value: "no"},
	{name: "oom-score-adj", kind: choice{"no", "yes", "relative", "absolute"}, value: "no"},
	{name: "oom-score-adj-values", kind: oomScores{}, value: "0 200 800"},
	{name: "propagation-error-behavior", kind: choice{"ignore", "panic", "panic-on-replicas"}, value: "ignore"},
	{name: "rdb-del-sync-files", kind: boolean{}, value: "no"},
	{name: "rdb-save-incremental-fsync", kind: boolean{}, value: "yes"},
	{name: "rdbchecksum", kind: boolean{}, value: "yes", when: atStart},
	{name: "repl-disable-tcp-nodelay", kind: boolean{}, value: "no"},
	{name: "repl-diskless-load", kind: widened{choice{"disabled", "on-empty-db", "swapdb"}, choice{"flush-before-load", "flushdb"}}, value: "disabled"},
	{name: "repl-diskless-sync", kind: boolean{}, value: "yes"},
	{name: "repl-diskless-sync-delay", kind: count, value: "5"},
	{name: "repl-diskless-sync-max-replicas", kind: count, value: "0"},
	{name: "replica-ignore-disk-write-errors", kind: boolean{}, value: "no"},
	{name: "replica-lazy-flush", alias: "slave-lazy-flush", kind: boolean{}, value: "no"},
	{name: "server_cpulist", later: "server-cpulist", kind: anyText, when: atStart},
	{name: "tls-client-key-file-pass", secret: true, kind: anyText},
	{name: "tls-dh-params-file", kind: anyText},
	{name: "tls-session-cache-size", kind: count, value: "20480"},
	{name: "tls-session-cache-timeout", kind: count, value: "300"},
	{name: "tracking-table-max-keys", kind: long, value: "1000000"},
	{name: "key-load-delay", kind: integer{-maxInt - 1, maxInt}, value: "0", hidden: true},
	{name: "rdb-key-save-delay", kind: integer{-maxInt - 1, maxInt}, value: "0", hidden: true},
	{name: "lua-enable-deprecated-api", later: "lua-enable-insecure-api", kind: boolean{}, value: "no", when: atStart, hidden: true},
	{name: "watchdog-period", kind: count, value: "0", hidden: true},
	{name: "tls-prefer-server-ciphers", kind: boolean{}, value: "no"},
})

// promises are the directives of Redis 7.0 that promise something that cellserver does not do. A value that asks for it is
// checked and neither kept nor shown: a file that has it loads with a warning, and CONFIG SET refuses it.
var promises = []directive{
	{name: "socket-mark-id", kind: integer{0, maxUint}, value: "0", when: atStart, promise: "sockets are not marked"},
	{name: "tls-ciphersuites", kind: cipherSuites{}, promise: "all of Go's TLS 1.3 cipher suites are in use; they cannot be chosen"},
}

// refused are the directives of Redis 7.0 that stop the start when they ask for something that does not exist here: a server
// that ran anyway would not be the one that the file asks for.
var refused = []directive{
	{name: "tls-key-file-pass", secret: true, kind: only{"", "cellserver does not read encrypted keys; openssl pkey removes the password"}},
}

// areMissing marks directives as ones that are not implemented.
func areMissing(rows []directive) []directive {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].missing = true
	}
	return rows
}
