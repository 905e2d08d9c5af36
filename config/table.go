package config

import (
	"slices"

	"github.com/cellserver/cellserver/netio"
)

// NoEviction is the maxmemory-policy that refuses new keys and removes none.
const NoEviction = "noeviction"

// The values of log-format.
const (
	LogLegacy = "legacy" // Redis's lines
	LogLogfmt = "logfmt"
	LogJSON   = "json"
)

// maxMemoryPolicies are those of Redis 7.0, and two more of Redis 8.6.
var maxMemoryPolicies = widened{
	choice{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "allkeys-lru", "allkeys-lfu", "allkeys-random", NoEviction},
	choice{"volatile-lrm", "allkeys-lrm"},
}

// directives is the table: first those that take effect, then the others, in the order of CONFIG GET.
var directives = slices.Concat(working, inert, missing, promises, areMissing(refused), later)

// working are the directives that take effect.
var working = []directive{
	{name: "bind", kind: addresses{}, value: "127.0.0.1 -::1", when: atStart, help: "addresses to listen on; one that starts with '-' may be unavailable",
		field: func(c *Config) any { return &c.Bind }},
	{name: "port", kind: port, value: "6379", when: atStart, help: "TCP port to listen on, 0 for none",
		field: func(c *Config) any { return &c.Port }},
	{name: "unixsocket", kind: anyText, when: atStart, help: "path of a Unix socket to listen on",
		field: func(c *Config) any { return &c.UnixSocket }},
	{name: "unixsocketperm", kind: permissions{}, value: "0", when: atStart, field: func(c *Config) any { return &c.UnixSocketPerm }},
	{name: "tcp-backlog", kind: count, value: "511", when: atStart, field: func(c *Config) any { return &c.TCPBacklog }},
	{name: "maxclients", kind: integer{1, maxUint}, value: "10000", help: "connections served at a time",
		field: func(c *Config) any { return &c.MaxClients }},
	{name: "protected-mode", kind: boolean{}, value: "yes", help: "without a password, serve only this machine",
		field: func(c *Config) any { return &c.ProtectedMode }},
	{name: "timeout", kind: count, value: "0", help: "seconds until a silent connection is closed, 0 for never",
		field: func(c *Config) any { return &c.TimeoutSeconds }},
	{name: "tcp-keepalive", kind: count, value: "300", field: func(c *Config) any { return &c.TCPKeepAliveSeconds }},
	{name: "proto-max-bulk-len", kind: memory{least: mib}, value: "536870912", field: func(c *Config) any { return &c.MaxBulkBytes }},
	{name: "client-query-buffer-limit", kind: memory{least: mib}, value: "1073741824", field: func(c *Config) any { return &c.MaxQueryBytes }},
	{name: "client-output-buffer-limit", kind: outputLimits{}, value: "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
		field: func(c *Config) any { return &c.OutputLimits }},
	{name: "maxmemory", kind: memoryBound{}, value: "0", help: "bytes that the server may use, or a share such as 75%; 0 for no limit",
		field: func(c *Config) any { return &c.MaxMemoryBytes }},
	{name: "maxmemory-policy", kind: maxMemoryPolicies, value: NoEviction, help: "which keys go when maxmemory is reached, noeviction for none",
		field: func(c *Config) any { return &c.MaxMemoryPolicy }},
	{name: "maxmemory-clients", kind: memory{percent: true}, value: "0", field: func(c *Config) any { return &c.MaxMemoryClients }},
	{name: "databases", kind: databaseCount{integer{1, maxInt}}, value: "16", when: atStart, field: func(c *Config) any { return &c.Databases }},

	{name: "tls-port", kind: port, value: "0", when: atStart, help: "TLS port to listen on, 0 for none",
		field: func(c *Config) any { return &c.TLSPort }},
	{name: "tls-cert-file", kind: anyText, field: func(c *Config) any { return &c.TLS.CertFile }},
	{name: "tls-key-file", kind: anyText, field: func(c *Config) any { return &c.TLS.KeyFile }},
	{name: "tls-ca-cert-file", kind: anyText, field: func(c *Config) any { return &c.TLS.CACertFile }},
	{name: "tls-ca-cert-dir", kind: anyText, field: func(c *Config) any { return &c.TLS.CACertDir }},
	{name: "tls-auth-clients", kind: choice{"no", "yes", "optional"}, value: "yes", field: func(c *Config) any { return &c.TLS.AuthClients }},
	{name: "tls-protocols", kind: anyText, field: func(c *Config) any { return &c.TLS.Protocols }},
	{name: "tls-ciphers", kind: anyText, field: func(c *Config) any { return &c.TLS.Ciphers }},

	{name: "requirepass", secret: true, kind: anyText, help: "password of the default user", field: func(c *Config) any { return &c.RequirePass }},
	{name: "aclfile", kind: anyText, when: atStart, field: func(c *Config) any { return &c.ACLFile }},
	{name: "acllog-max-len", kind: long, value: "128", field: func(c *Config) any { return &c.ACLLogMaxLen }},
	{name: "acl-pubsub-default", kind: choice{"allchannels", "resetchannels"}, value: "resetchannels", field: func(c *Config) any { return &c.ACLPubSubDefault }},
	{name: "enable-debug-command", kind: noYesLocal, value: "no", when: atStart, field: func(c *Config) any { return &c.EnableDebugCommand }},
	{name: "enable-protected-configs", kind: noYesLocal, value: "no", when: atStart, field: func(c *Config) any { return &c.EnableProtectedConfigs }},

	{name: "slowlog-log-slower-than", later: "commandlog-execution-slower-than", kind: integer{-1, maxLong}, value: "10000", field: func(c *Config) any { return &c.SlowlogLogSlowerThanMicros }},
	{name: "slowlog-max-len", later: "commandlog-slow-execution-max-len", kind: long, value: "128", field: func(c *Config) any { return &c.SlowlogMaxLen }},
	{name: "latency-monitor-threshold", kind: long, value: "0", field: func(c *Config) any { return &c.LatencyMonitorThresholdMillis }},
	{name: "latency-tracking", kind: boolean{}, value: "yes", field: func(c *Config) any { return &c.LatencyTracking }},
	{name: "latency-tracking-info-percentiles", kind: percentiles{}, value: "50 99 99.9", field: func(c *Config) any { return &c.LatencyTrackingInfoPercentiles }},
	{name: "notify-keyspace-events", kind: events{}, field: func(c *Config) any { return &c.NotifyKeyspaceEvents }},
	{name: "notify-denied", kind: choice{"no", "sample"}, value: "no", field: func(c *Config) any { return &c.NotifyDenied }},
	{name: "top-keys-privacy", kind: choice{"no", "cut", "hash"}, value: "no", field: func(c *Config) any { return &c.TopKeysPrivacy }},
	{name: "metrics-port", kind: port, value: "0", when: atStart, help: "port for HTTP: a console, /metrics, /healthz and /readyz; 0 for none",
		field: func(c *Config) any { return &c.MetricsPort }},
	{name: "metrics-bind", kind: addresses{}, value: "127.0.0.1 -::1", when: atStart, field: func(c *Config) any { return &c.MetricsBind }},

	{name: "busy-reply-threshold", alias: "lua-time-limit", kind: long, value: "5000", field: func(c *Config) any { return &c.BusyReplyThresholdMillis }},

	{name: "dir", kind: directory{}, value: ".", when: protected, help: "where files are kept", field: func(c *Config) any { return &c.Dir }},
	{name: "save", kind: savePoints{}, value: "3600 1 300 100 60 10000", help: "seconds and changes after which a snapshot is taken, \"\" for never",
		field: func(c *Config) any { return &c.Save }},
	{name: "dbfilename", kind: fileName("dbfilename", "filename"), value: "dump.rdb", when: protected, field: func(c *Config) any { return &c.DBFilename }},
	{name: "stop-writes-on-bgsave-error", kind: boolean{}, value: "yes", field: func(c *Config) any { return &c.StopWritesOnBGSaveError }},
	{name: "appendonly", kind: boolean{}, value: "no", help: "log every change", field: func(c *Config) any { return &c.AppendOnly }},
	{name: "appenddirname", kind: fileName("appenddirname", "dirname"), value: "appendonlydir", when: atStart, field: func(c *Config) any { return &c.AppendDirname }},
	{name: "appendfilename", kind: fileName("appendfilename", "filename"), value: "appendonly.aof", when: atStart, field: func(c *Config) any { return &c.AppendFilename }},
	{name: "appendfsync", kind: choice{"everysec", "always", "no"}, value: "everysec", help: "when the log is safe on disk: everysec, always or no",
		field: func(c *Config) any { return &c.AppendFsync }},
	{name: "auto-aof-rewrite-percentage", kind: count, value: "100", field: func(c *Config) any { return &c.AutoAOFRewritePercentage }},
	{name: "auto-aof-rewrite-min-size", kind: anyBytes, value: "67108864", field: func(c *Config) any { return &c.AutoAOFRewriteMinSize }},
	{name: "aof-load-truncated", kind: boolean{}, value: "yes", field: func(c *Config) any { return &c.AOFLoadTruncated }},
	{name: "aof-timestamp-enabled", kind: boolean{}, value: "no", field: func(c *Config) any { return &c.AOFTimestampEnabled }},

	{name: "replicaof", alias: "slaveof", kind: masterAddress{}, when: atStart, help: "host and port of the master to follow",
		field: func(c *Config) any { return &c.ReplicaOf }},
	{name: "masteruser", later: "primaryuser", secret: true, kind: anyText, help: "user for the master",
		field: func(c *Config) any { return &c.MasterUser }},
	{name: "masterauth", later: "primaryauth", secret: true, kind: anyText, help: "password for the master",
		field: func(c *Config) any { return &c.MasterAuth }},
	{name: "tls-replication", kind: boolean{}, value: "no",
		field: func(c *Config) any { return &c.TLSReplication }},
	{name: "replica-read-only", alias: "slave-read-only", kind: boolean{}, value: "yes",
		field: func(c *Config) any { return &c.ReplicaReadOnly }},
	{name: "replica-serve-stale-data", alias: "slave-serve-stale-data", kind: boolean{}, value: "yes",
		field: func(c *Config) any { return &c.ReplicaServeStaleData }},
	{name: "replica-ignore-maxmemory", alias: "slave-ignore-maxmemory", kind: boolean{}, value: "yes",
		field: func(c *Config) any { return &c.ReplicaIgnoreMaxMemory }},
	{name: "replica-priority", alias: "slave-priority", kind: count, value: "100",
		field: func(c *Config) any { return &c.ReplicaPriority }},
	{name: "replica-announced", kind: boolean{}, value: "yes",
		field: func(c *Config) any { return &c.ReplicaAnnounced }},
	{name: "replica-announce-ip", alias: "slave-announce-ip", kind: anyText,
		field: func(c *Config) any { return &c.ReplicaAnnounceIP }},
	{name: "replica-announce-port", alias: "slave-announce-port", kind: port, value: "0",
		field: func(c *Config) any { return &c.ReplicaAnnouncePort }},
	{name: "repl-timeout", kind: integer{1, maxInt}, value: "60",
		field: func(c *Config) any { return &c.ReplTimeoutSeconds }},
	{name: "repl-ping-replica-period", alias: "repl-ping-slave-period", kind: integer{1, maxInt}, value: "10",
		field: func(c *Config) any { return &c.ReplPingReplicaPeriodSeconds }},
	{name: "repl-backlog-size", kind: anyBytes, value: "1048576",
		field: func(c *Config) any { return &c.ReplBacklogSize }},
	{name: "repl-backlog-ttl", kind: long, value: "3600",
		field: func(c *Config) any { return &c.ReplBacklogTTLSeconds }},
	{name: "shutdown-timeout", kind: count, value: "10",
		field: func(c *Config) any { return &c.ShutdownTimeoutSeconds }},
	{name: "min-replicas-to-write", alias: "min-slaves-to-write", kind: count, value: "0", help: "refuse changes while fewer replicas follow",
		field: func(c *Config) any { return &c.MinReplicasToWrite }},
	{name: "min-replicas-max-lag", alias: "min-slaves-max-lag", kind: count, value: "10",
		field: func(c *Config) any { return &c.MinReplicasMaxLagSeconds }},

	{name: "cluster-enabled", kind: boolean{}, value: "no", when: atStart, help: "be a node of a cluster",
		field: func(c *Config) any { return &c.ClusterEnabled }},
	{name: "cluster-config-file", kind: anyText, value: "nodes.conf", when: atStart,
		field: func(c *Config) any { return &c.ClusterConfigFile }},
	{name: "cluster-node-timeout", kind: long, value: "15000", help: "milliseconds of silence after which a node has failed",
		field: func(c *Config) any { return &c.ClusterNodeTimeoutMillis }},
	{name: "cluster-lease", kind: choice{"strict", "loose"}, value: "strict", help: "strict: answer only while a majority agrees; loose: go on without",
		field: func(c *Config) any { return &c.ClusterLease }},
	{name: "cluster-replica-no-failover", alias: "cluster-slave-no-failover", kind: boolean{}, value: "no",
		field: func(c *Config) any { return &c.ClusterReplicaNoFailover }},
	{name: "tls-cluster", kind: boolean{}, value: "no",
		field: func(c *Config) any { return &c.TLSCluster }},
	{name: "cluster-require-full-coverage", kind: boolean{}, value: "yes",
		field: func(c *Config) any { return &c.ClusterRequireFullCoverage }},
	{name: "cluster-allow-reads-when-down", kind: boolean{}, value: "no",
		field: func(c *Config) any { return &c.ClusterAllowReadsWhenDown }},
	{name: "cluster-announce-ip", kind: anyText, field: func(c *Config) any { return &c.ClusterAnnounceIP }},
	{name: "cluster-announce-port", kind: port, value: "0", field: func(c *Config) any { return &c.ClusterAnnouncePort }},
	{name: "cluster-announce-tls-port", kind: port, value: "0", field: func(c *Config) any { return &c.ClusterAnnounceTLSPort }},
	{name: "cluster-announce-hostname", kind: anyText, field: func(c *Config) any { return &c.ClusterAnnounceHostname }},
	{name: "cluster-preferred-endpoint-type", kind: choice{"ip", "hostname", "unknown-endpoint"}, value: "ip",
		field: func(c *Config) any { return &c.ClusterPreferredEndpointType }},

	{name: "loglevel", kind: widened{choice{"debug", "verbose", "notice", "warning"}, choice{"nothing"}}, value: "notice", help: "debug, verbose, notice, warning or nothing",
		field: func(c *Config) any { return &c.LogLevel }},
	{name: "log-format", kind: choice{LogLegacy, LogLogfmt, LogJSON}, value: LogLegacy, when: atStart, help: "legacy for lines like Redis's, logfmt or json",
		field: func(c *Config) any { return &c.LogFormat }},
	{name: "logfile", kind: anyText, when: atStart, help: "path of the log; standard output if not given", field: func(c *Config) any { return &c.LogFile }},
	{name: "syslog-enabled", kind: boolean{}, value: "no", when: atStart, field: func(c *Config) any { return &c.SyslogEnabled }},
	{name: "syslog-ident", kind: anyText, value: "cellserver", when: atStart, field: func(c *Config) any { return &c.SyslogIdent }},
	{name: "syslog-facility", kind: choice{"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, value: "local0", when: atStart,
		field: func(c *Config) any { return &c.SyslogFacility }},
	{name: "pidfile", kind: anyText, when: atStart, help: "path of a file for the process ID", field: func(c *Config) any { return &c.PIDFile }},
	{name: "supervised", kind: choice{"upstart", "systemd", "auto", "no"}, value: "no", when: atStart, field: func(c *Config) any { return &c.Supervised }},
	{name: "availability-zone", kind: oneLine, field: func(c *Config) any { return &c.AvailabilityZone }},
	{name: "shutdown-on-sigint", kind: shutdownFlags, value: "default", field: func(c *Config) any { return &c.ShutdownOnSIGINT }},
	{name: "shutdown-on-sigterm", kind: shutdownFlags, value: "default", field: func(c *Config) any { return &c.ShutdownOnSIGTERM }},

	{name: "strict-load", kind: boolean{}, value: "no", when: atStart, help: "refuse to start from a file that holds anything but limiter keys",
		field: func(c *Config) any { return &c.StrictLoad }},
	{name: "sync-replicas", kind: count, value: "0", help: "answer changes when so many replicas have them: a failover forgets none",
		field: func(c *Config) any { return &c.SyncReplicas }},
	{name: "accept-machine-clock", kind: boolean{}, value: "no", when: atStart, help: "trust this machine's clock where the files' clock is ahead: move all limits back",
		field: func(c *Config) any { return &c.AcceptMachineClock }},
	{name: "shards", kind: shardCount{integer{0, maxShards}}, value: "0", when: atStart, help: "event loops, each with a shard of the keyspace, 0 for half of the cores or of the CPU quota",
		field: func(c *Config) any { return &c.Shards }},
	{name: "io", kind: choice{netio.Epoll, netio.Goroutines}, value: netio.FrontEnds()[0], when: atStart, hidden: true, field: func(c *Config) any { return &c.IO }},
	{name: "constant-reply", kind: boolean{}, value: "no", when: atStart, hidden: true, field: func(c *Config) any { return &c.ConstantReply }},
}
