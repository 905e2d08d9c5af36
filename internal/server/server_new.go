package server

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/server/drift"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/listen"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/passwords"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/refusallog"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
)

// New opens the listeners and makes the loops. The configuration must be valid.
func New(config Config) (*Server, error) { return newOn(realMachine, config) }

func newOn(m machine, config Config) (*Server, error) {
	config.TurnOnDefaultAOF()
	log, err := logging.NewWithStdout(&config, cmp.Or[io.Writer](m.stdout, os.Stdout))
	if err != nil {
		return nil, err
	}
	s, err := newWithLog(m, config, log)
	if err != nil {
		fatal(log, err)
		return nil, err
	}
	return s, nil
}

// newWithLog makes the server with a log that already works, so that any obstacle can be logged.
func newWithLog(m machine, config Config, log *logging.Logger) (*Server, error) {
	s := &Server{
		lifetime: lifetime{endRequested: make(chan struct{}), stopped: make(chan struct{}), ended: make(chan struct{})},
		log:      log,
		machine:  m,
		shards:   newShards(&config),
		commands: newOperations(&config),
		scripts:  script.New(script.Options{}),
		pubsub:   newPubsub(),
		replicating: replicating{
			runID:  serverid.NewID(),
			stream: replication.NewStream(replication.History{ID: serverid.NewID()}, config.ReplBacklogSize),
		},
	}
	s.clock.Start(m.clockError)
	s.statusCell.set(lifecycle.State{InCluster: config.ClusterEnabled}, nil)
	s.stopTimes, s.lingering = usualStopTimes, linger.NewGroup()
	s.sockets = s.makeSockets()
	s.lingering.Sockets = s.sockets
	s.resting.Log = log
	s.standalone = standalonePort{relay: s.makeRelay(), direct: make(map[*conn]func())}
	s.events = notify.Notifier{Config: s.config, Offer: s.offer}
	s.refusalLog = refusallog.New(config.Shards, s.config, log)
	s.keys = keycmd.Env{Shards: s.shards, Config: s.config, Events: &s.events}
	s.stats = stats.Registry{Config: s.config, Clock: &s.clock, Commands: s.commands.names}
	s.partitions = partition.Of(s.shards)
	for _, p := range s.partitions {
		s.stats.Shards = append(s.stats.Shards, &p.Figures)
	}
	s.maxmemory.Options = s.governorOptions()
	s.durability.State, s.durability.Warn = s.durabilityState, log.Warning
	s.store = s.makeStore()
	s.migrator = s.makeMigrator()
	s.tellStart(&config)
	s.acl = newACL(s.commands)
	s.health.Options = health.Options{
		Config: s.config, Users: s.acl, Uptime: s.clock.Uptime, State: s.healthState, Exchange: s.exchangeProfiles,
		HasScript: func(sha string) bool { return s.store.Scripts.Has([]byte(sha)) }, Tallies: make([]health.Tally, config.Shards),
	}
	passwordDir, err := passwords.Load(&config, s.acl, log, s.users().LoadUsers)
	if err != nil {
		return nil, err
	}
	s.passwords = passwordDir
	kept, err := storage.ReadKeptPolicies(m.disk, &config)
	if err != nil {
		log.Warning("This start goes by the policy file alone, without the kept policies: %v", err)
	}
	policies, err := policycmd.Resume(kept, config.Path(config.PolicyFile), s.shards, log, s.timeOfLimits)
	if err != nil {
		return nil, err
	}
	s.policies = policies
	policies.Drift.Options = drift.Options{Log: log, Now: s.clock.Now, Digest: policies.Digest}
	s.follower = s.makeFollower()
	if err := peer.CheckOutgoing(&config, s.log); err != nil {
		return nil, err
	}
	renames := cmdinfo.NewRenamer(s.commands.names, s.acl.Catalogue().Absent())
	if err := renames.Rename(config.Renames); err != nil {
		return nil, err
	}
	for _, note := range renames.Notes {
		log.Notice("%s", note)
	}
	s.findShortCalls()
	if err := process.FitMaxClients(&config, log); err != nil {
		return nil, err
	}
	s.boundMemory(&config, m.memory.Limit())
	s.settings.Store(&config)
	s.store.ApplySkipping()
	listeners, err := listen.Open(m.network, &config, log, func() error { return s.reloadTLS(peer.TLSOptions(&config)) })
	if err != nil {
		return nil, err
	}
	s.listeners = listeners
	if err := s.takePlace(&config); err != nil {
		s.store.UnlockDir()
		s.listeners.CloseAll()
		return nil, err
	}
	policies.KeepWith(s.store.KeepPolicies)
	s.memory.NoteStartup(m.startupBytes())
	process.WritePIDFile(&config, log)
	s.tellInitialized()
	return s, nil
}

// takePlace locks the directory, joins the cluster and makes the loops. It follows the listeners, so that the same command
// started twice is told of its port first.
func (s *Server) takePlace(config *Config) error {
	if err := s.store.LockDir(config); err != nil {
		return err
	}
	if err := s.joinCluster(config); err != nil {
		return err
	}
	process.SetProcessors(config.Shards)
	process.ChoosePages(config.Shards, s.bounds.Load().Limit)
	for i := range config.Shards {
		l, err := s.newLoop(i)
		if err != nil {
			return err
		}
		l.published.Init(len(s.commands.all))
		s.loops, s.stats.Loops = append(s.loops, l), append(s.stats.Loops, &l.published)
	}
	return nil
}

// findShortCalls finds the commands that addShortCalls looks for, by the names that they answer to.
func (s *Server) findShortCalls() {
	s.short = findShortCommands(s.commands)
}

func (s *Server) newLoop(index int) (*loop, error) {
	p, err := s.machine.newPoller(s.config().IO)
	if err != nil {
		return nil, fmt.Errorf("cannot start event loop %d: %w", index, err)
	}
	return &loop{
		roster:  roster{conns: make(map[int64]*conn), full: make(connSet), behind: make(connSet), standalone: make(connSet)},
		feeding: feeding{monitors: make(connSet)},
		leading: leading{replicas: make(connSet)},
		server:  s,
		index:   index,
		shard:   s.partitions[index],
		poller:  p,
		loading: true,
		inputs:  bufferPool{size: readBytes, largest: readBytes},
		outputs: bufferPool{size: outputBytes, largest: pauseOutputBytes},
	}, nil
}
