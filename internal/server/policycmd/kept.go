package policycmd

import "github.com/cellserver/cellserver/internal/policy"

// This file makes the policies in force, with their edits, outlast the process. The server keeps them in its dir, and
// sends them with each full resync.

// A Keeper makes the policies of a file durable, given their stored form. It reports whether a restart would find them.
// It does nothing if it has them already.
type Keeper func(file, stored string) (isKept bool)

// KeepWith has the policies kept from now on: at once, before each load returns, and at each tick of Watch.
func (s *Service) KeepWith(keeper Keeper) {
	s.loading.Lock()
	defer s.loading.Unlock()
	s.keeper = keeper
	s.keep()
}

// keep needs s.loading, so that older policies never overwrite newer ones.
func (s *Service) keep() {
	if s.keeper != nil && s.HasFile() {
		s.isKept.Store(s.keeper(s.path, s.Stored()))
	}
}

// IsKept reports whether a restart would find the policies in force.
func (s *Service) IsKept() bool { return s.isKept.Load() }

// Stored returns the stored form of the policies in force, or "" if the server has no policy file.
func (s *Service) Stored() string { return s.current.Load().stored }

// Begin is for the end of a start, since only the loaded data sets the clock right. If the file has changed while the
// server was stopped, that is an edit as of now. A server without kept policies goes by those of the backup that it has
// loaded, if any.
func (s *Service) Begin(ofBackup string) {
	if s.resumed == nil {
		s.Adopt(ofBackup)
		return
	}
	s.succeed(s.resumed)
	s.resumed = nil
}

// Adopt is for keys that another server has counted, under the policies with that stored form, which may be "". The limits
// in force stay. Each gets that server's edit if it has the same counter there, and otherwise counts as edited now.
func (s *Service) Adopt(stored string) {
	if stored == "" || !s.HasFile() {
		return
	}
	theirs, err := policy.ParseStored("the policies that came with the keys", stored)
	if err != nil { // a later release may know more rules
		s.log.Warning("Ignoring %v", err)
		return
	}
	s.succeed(theirs)
}

// succeed gives the policies in force the edits that they would have if they had just replaced others.
func (s *Service) succeed(former *policy.Set) {
	s.loading.Lock()
	defer s.loading.Unlock()
	set, err := s.current.Load().WithoutEdits()
	if err != nil {
		s.log.Warning("Could not date the edits of %v", err)
		return
	}
	set.Succeed(former, s.Now())
	s.use(set)
	s.keep()
}
