package config

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// Config holds the value of every directive. A Config in use is never changed: to change a value, make a Clone, change
// that, and replace the original with it. The fields have the directives' names, with the unit where there is one.
type Config struct {
	Network
	Access
	Observation
	Memory
	Storage
	Replication
	Cluster
	Process

	// Scripts.
	BusyReplyThresholdMillis int64 // 0: a script may run for ever

	// Our own.
	Shards        int    // event loops, each of which owns one shard of the keyspace
	IO            string // epoll or goroutines
	ConstantReply bool   // answer every CL.THROTTLE with a constant: the floor that bench/compare measures against

	// What the file and the command line said besides values of directives.
	File    string   // the configuration file, absolute; empty: there is none to rewrite
	Origins []string // what was read: files of the command line, standard input and the command line itself
	Users   []Line   // user name rule...
	Renames []Line   // rename-command old new
	// For the log:
	Warnings []string // accepted values that promise what cellserver does not do, a line each
	Notes    []string // other accepted values that have no effect

	inert map[string]string // values of directives without a field, by name, where they differ from the table's
	given map[string]bool   // names of the directives that a file or the command line has given
}

// Network says where to listen, for how many clients, and how much each may send and leave unread.
type Network struct {
	Bind                []string // addresses; one that starts with '-' may be unavailable
	BindSourceAddr      string   // IP address that outgoing connections come from; empty: the system chooses
	Port                int      // TCP port; 0: none
	UnixSocket          string   // path; empty: none
	UnixSocketPerm      fs.FileMode
	TLSPort             int // 0: none
	TLS                 TLSOptions
	TCPBacklog          int
	MaxClients          int // connections at a time, all loops together
	ProtectedMode       bool
	TimeoutSeconds      int // of silence until a connection is closed; 0: never
	TCPKeepAliveSeconds int // until the first probe; 0: none
	MaxBulkBytes        int // proto-max-bulk-len: longest argument accepted
	MaxQueryBytes       int // client-query-buffer-limit: most unparsed input held for a connection
	OutputLimits        OutputLimits
	MaxMemoryClients    Share // limit for all clients together; 0: the server decides
	Databases           int   // that SELECT can choose from, at most MaxDatabases
}

// Access says what users may do.
type Access struct {
	RequirePass            string
	PolicyFile             string
	ACLFile                string
	PasswordDir            string // has a file for each user
	ACLLogMaxLen           int64
	ACLPubSubDefault       string // allchannels or resetchannels
	TestMode               bool   // DEBUG can advance the clock, and list the rejected calls
	EnableDebugCommand     string // no, yes or local
	EnableModuleCommand    string // no, yes or local
	EnableProtectedConfigs string // no, yes or local
}

// Observation says what is recorded of commands and their times.
type Observation struct {
	SlowlogLogSlowerThanMicros     int64 // negative: nothing is logged
	SlowlogMaxLen                  int64
	LatencyMonitorThresholdMillis  int64 // 0: off
	LatencyTracking                bool
	LatencyTrackingInfoPercentiles []float64
	TopKeysPrivacy                 string // no, cut or hash
	NotifyKeyspaceEvents           string // letters; "": none
	NotifyDenied                   string // no or sample
	LogRefusals                    bool
	MetricsPort                    int      // for HTTP: metrics and health; 0: none
	MetricsBind                    []string // its addresses, as Bind
}

// Memory sets how much memory the server may use, and what it evicts at that limit.
type Memory struct {
	MaxMemoryBytes  int64  // 0: no limit
	MaxMemoryPolicy string // volatile-ttl and the like, or NoEviction
}

// Storage says what is kept on disk.
type Storage struct {
	Dir                      string // absolute
	Save                     []SavePoint
	DBFilename               string
	LimitsOnly               bool // plain strings are refused, and left out of files and of a master's stream
	StopWritesOnBGSaveError  bool
	AppendOnly               bool // false keeps the AOF off only if it is Given, or Save is empty: see TurnOnDefaultAOF
	HasDefaultAOF            bool // AppendOnly is true although nobody has asked for it
	AppendDirname            string
	AppendFilename           string
	AppendFsync              string // everysec, always or no
	AOFMinTTLSeconds         int    // limits that are whole again within this time stay out of the AOF
	AutoAOFRewritePercentage int    // 0: never by itself
	AutoAOFRewriteMinSize    int64
	AOFLoadTruncated         bool
	StrictLoad               bool // a file that holds anything but limiter keys stops the start
	AcceptMachineClock       bool // trust the machine's clock where the files' clock is ahead of it
}

// Replication says which master to follow and how, and how replicas are served.
type Replication struct {
	ReplicaOf                    string // host and port of the master, separated by a space; empty: this is a master
	MasterUser, MasterAuth       string // see PeerLogin
	TLSAutoReloadSeconds         int    // between looks for renewed certificates; 0: never
	TLSReplication               bool   // the master is reached by TLS
	ReplicaReadOnly              bool
	ReplicaServeStaleData        bool // answer reads while the master can't be reached
	ReplicaIgnoreMaxMemory       bool // leave evictions to the master
	ReplicaPriority              int  // for Sentinel: the lowest is promoted first; 0: never
	ReplicaAnnounced             bool // Sentinel lists the replica
	ReplicaAnnounceIP            string
	ReplicaAnnouncePort          int // 0: the port that clients use
	ReplTimeoutSeconds           int // of silence until a link is given up
	ReplPingReplicaPeriodSeconds int
	ReplBacklogSize              int64
	ReplBacklogTTLSeconds        int64 // without replicas until the backlog is dropped; 0: never
	MinReplicasToWrite           int   // fewer replicas that follow closely: changes are refused; 0: they are not
	MinReplicasMaxLagSeconds     int   // since a replica last said how far it is, to count
	ShutdownTimeoutSeconds       int   // for replicas to receive the last changes
	SyncReplicas                 int   // replies to changes leave when that many replicas have them
}

// Cluster says whether the server is a node of a cluster, and how it behaves as one.
type Cluster struct {
	ClusterEnabled               bool
	ClusterConfigFile            string // keeps the map
	ClusterNodes                 string // host:port of all nodes, apart by spaces; empty: an operator forms the cluster
	ClusterMasters               int    // how many of those are masters
	ClusterNodeTimeoutMillis     int64  // of silence until a node has failed
	ClusterLease                 string // strict, or loose: go on with the last map without a majority
	ClusterReplicaNoFailover     bool   // this replica never takes over by itself
	ClusterReplicaValidityFactor int    // nor if its master has gone on without it for so many node timeouts; 0: no limit
	TLSCluster                   bool   // nodes talk to each other by TLS
	ClusterRequireFullCoverage   bool   // answer nothing while any slot can't be served
	ClusterAllowReadsWhenDown    bool
	ClusterAnnounceIP            string // empty: the address at which others have reached this server
	ClusterAnnouncePort          int    // 0: port
	ClusterAnnounceTLSPort       int    // 0: tls-port
	ClusterAnnounceHostname      string
	ClusterPreferredEndpointType string // what clients are told of a node: ip, hostname or unknown-endpoint
	StandalonePort               int    // where the cluster looks like one standalone server; 0: none
	TLSStandalonePort            int    // the same with TLS
}

// HasStandalonePort reports whether standalone-port or tls-standalone-port is on.
func (c *Cluster) HasStandalonePort() bool { return c.StandalonePort != 0 || c.TLSStandalonePort != 0 }

// Process says how the process lives among others: its log, its supervisor and its signals.
type Process struct {
	LogLevel       string // debug, verbose, notice, warning or nothing
	LogFormat      string // LogLegacy, LogLogfmt or LogJSON
	LogFile        string // empty: standard output
	SyslogEnabled  bool
	SyslogIdent    string
	SyslogFacility string
	PIDFile        string
	Supervised     string // upstart, systemd, auto or no
	// Which SHUTDOWN options SIGINT and SIGTERM stand for, separated by spaces; "default": none.
	ShutdownOnSIGINT, ShutdownOnSIGTERM string

	AvailabilityZone string // where the server runs, for clients that prefer a near one; may be empty
}

// TLSOptions are the tls- directives, with Redis's meanings. Path makes the files' names absolute.
type TLSOptions struct {
	CertFile, KeyFile     string
	CACertFile, CACertDir string
	AuthClients           string // "yes", "optional" or "no"
	Protocols             string // "TLSv1.2", "TLSv1.3" or both, separated by spaces; empty: both
	Ciphers               string // OpenSSL's names, separated by colons, for TLS 1.2; empty: Go's choice
	SessionCaching        string // "no": clients cannot resume sessions

	// The certificate for outgoing connections. Unless both are set, they use CertFile and KeyFile.
	ClientCertFile, ClientKeyFile string
}

// A SavePoint asks for a snapshot once both this many changes and this many seconds have passed since the last one.
type SavePoint struct {
	Seconds int64 // at least 1
	Changes int64
}

// OutputLimits are client-output-buffer-limit's, one for each class of clients.
type OutputLimits struct{ Normal, Replica, PubSub OutputLimit }

// An OutputLimit closes a connection whose unsent output is beyond HardBytes, or has been beyond SoftBytes for SoftSeconds.
// 0 bytes mean no limit.
type OutputLimit struct{ HardBytes, SoftBytes, SoftSeconds int64 }

// A Share is a number of bytes, or else a percentage of the memory that the server may use.
type Share struct {
	Bytes   int64
	Percent int
}

// A Line is a line of a file, or its equivalent on the command line.
type Line struct {
	Words  []string // with the directive's name, in lower case
	Text   string   // as it was written
	Source Source
}

// Clone returns a copy that shares nothing with the original.
func (c *Config) Clone() *Config {
	clone := *c
	clone.Bind = slices.Clone(c.Bind)
	clone.MetricsBind = slices.Clone(c.MetricsBind)
	clone.LatencyTrackingInfoPercentiles = slices.Clone(c.LatencyTrackingInfoPercentiles)
	clone.Save = slices.Clone(c.Save)
	clone.Origins = slices.Clone(c.Origins)
	clone.Users = slices.Clone(c.Users)
	clone.Renames = slices.Clone(c.Renames)
	clone.Warnings = slices.Clone(c.Warnings)
	clone.Notes = slices.Clone(c.Notes)
	clone.inert = maps.Clone(c.inert)
	clone.given = maps.Clone(c.given)
	return &clone
}

// Path makes the name of a file absolute: it is relative to dir, the configuration's working directory.
func (c *Config) Path(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.Dir, name)
}

// Given says whether a file, the command line or CONFIG SET has given a directive, by its first name.
func (c *Config) Given(name string) bool { return c.given[name] }

func (c *Config) markGiven(d *directive) {
	if c.given == nil {
		c.given = make(map[string]bool)
	}
	c.given[d.name] = true
}
