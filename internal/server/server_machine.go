package server

import (
	"io"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A machine is what a server uses of the operating system. Tests replace it to run in fake time.
type machine struct {
	network   network.Network
	disk      vfs.FS // has the AOF, snapshots and nodes.conf, but not the Raft directory
	memory    process.Gauge
	newPoller func(frontEnd string) (netio.Poller, error)
	// startupBytes is process.StartupBytes, unless the heap has more than this server.
	startupBytes func() uint64
	// delayRaft is called before each write to the Raft directory, so that a test can make it wait.
	delayRaft  func()
	clockError time.Duration // is added to the wall clock
	stdout     io.Writer     // for a server without a logfile; nil: that of the process
}

var realMachine = machine{
	network: network.OS{}, disk: vfs.OS{}, memory: process.OS{}, newPoller: netio.NewPoller,
	startupBytes: process.StartupBytes, delayRaft: func() {},
}
