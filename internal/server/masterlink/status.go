package masterlink

import "time"

// A Status is how a replica's link does at one moment, for INFO and metrics.
type Status struct {
	Host string
	Port int

	IsUp      bool
	SilentFor time.Duration // since the master last sent something
	DownFor   time.Duration // since the link was lost; negative: it has never been up, or the keys were dropped since
	Failure   error         // why the last attempt to connect has failed; stale while IsUp

	IsCopying        bool  // a full resync is being loaded
	Copied, CopySize int64 // its bytes; the size is -1 if unknown

	HasHistory  bool // the keys are those of one moment in this master's history
	KeysDropped bool // they have made room for a full resync

	HasSkew bool          // the master tells its clock
	Skew    time.Duration // how far the store's clock was ahead of that
}

// Status returns how a link does.
func (f *Follower) Status(k *Link) *Status {
	state, heard, down := k.state.Load(), time.Duration(k.heardNs.Load()), k.DownSince()
	uptime := f.Clock.Uptime()
	if down >= 0 {
		down = uptime - down
	}
	var failure error
	if last := k.failure.Load(); last != nil {
		failure = *last
	}
	return &Status{
		Host: k.Host, Port: k.Port,
		IsUp: state == linkUp, SilentFor: uptime - heard, DownFor: down, Failure: failure,
		IsCopying: state == linkCopies, Copied: k.copied.Load(), CopySize: k.copySize.Load(),
		HasHistory: !k.lacksCopy.Load() && f.isComplete(), KeysDropped: f.keysDropped.Load(),
		HasSkew: f.hasSkew.Load(), Skew: time.Duration(f.skewNs.Load()),
	}
}
