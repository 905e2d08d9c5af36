package policycmd

import (
	"fmt"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/textfile"
	"github.com/cellserver/cellserver/resp"
)

const errNoFile = argv.ReplyError("ERR the server has no policy-file")

// loaded is a policy file with its counters. It never changes, so a call goes by one file throughout.
type loaded struct {
	*policy.Set
	counters [][]counters // by shard and policy.Limit.Index
	stored   string       // of the Set
}

// A fileState tells a changed file without reading it. info is nil for a file that is not there.
type fileState struct{ info os.FileInfo }

func stateOf(path string) fileState {
	info, _ := os.Stat(path) // it follows links, so a ConfigMap's swap shows as another file
	return fileState{info}
}

func (a fileState) equals(b fileState) bool {
	if a.info == nil || b.info == nil {
		return a.info == b.info
	}
	return textfile.Unchanged(a.info, b.info)
}

// A trigger is what has caused a load.
type trigger int

const (
	onRequest trigger = iota // CL.POLICY LOAD
	onChange                 // a change of the file, a start or SIGHUP, none of which may remove anything
)

func (s *Service) load(cause trigger) error {
	s.loading.Lock()
	defer s.loading.Unlock()
	s.seen = stateOf(s.path) // before the read, so that a change during it is noticed
	set, err := s.read()
	old := s.current.Load().Set
	if err == nil && cause == onChange {
		if removals := policy.Removals(old, set); removals != nil {
			err = removalError(removals)
		}
	}
	if s.loadError.Store(&err); err != nil {
		return err
	}
	s.replace(set)
	s.keep()
	s.warn("", set.Warnings)
	s.warn(s.path+": ", policy.Costs(old, set))
	s.log.Notice("Loaded %d policies from %s, digest %s", len(set.Policies), s.path, set.Digest)
	return nil
}

// LoadError returns nil if the policies in use are those that the file had when it was last read.
func (s *Service) LoadError() error {
	if err := s.loadError.Load(); err != nil {
		return *err
	}
	return nil
}

// maxLoggedWarnings keeps a file of thousands of lines from flooding the log.
const maxLoggedWarnings = 50

func (s *Service) warn(prefix string, warnings []string) {
	for _, warning := range warnings[:min(len(warnings), maxLoggedWarnings)] {
		s.log.Warning("%s%s", prefix, warning)
	}
	if len(warnings) > maxLoggedWarnings {
		s.log.Warning("%s: the log leaves out %d more of these warnings; cellserver check NEW --against OLD prints all",
			s.path, len(warnings)-maxLoggedWarnings)
	}
}

func (s *Service) read() (*policy.Set, error) {
	if info := s.seen.info; info != nil && !info.Mode().IsRegular() { // opening a pipe could wait for good
		return nil, fmt.Errorf("%s: the policy file is not a regular file", s.path)
	}
	content, err := bounded.ReadFile(s.path, policy.MaxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the policy file: %w", err)
	}
	return policy.Parse(s.path, string(content))
}

// HasFile reports whether the server was given a policy file.
func (s *Service) HasFile() bool { return s.path != "" }

// HasCalendarLimits reports whether a limit of the file follows the calendar, or that of any call has.
func (s *Service) HasCalendarLimits() bool {
	return s.current.Load().HasCalendar || s.CalendarInCall.Load()
}

// Digest returns that of the policies in use, or "" if the server has no policy file.
func (s *Service) Digest() string { return s.current.Load().Digest }

// Warnings returns those about the lines of the policies in use.
func (s *Service) Warnings() []string { return s.current.Load().Warnings }

// Reload applies the policy file, whatever that removes. If it is faulty, the old policies stay, and the
// error is logged and returned as a reply.
func (s *Service) Reload() error { return s.reload(onRequest) }

// Refresh applies the policy file, if there is one, unless it is faulty or would remove a policy, a plan or a limit.
// Then the old policies stay, and the log and Problems say why.
func (s *Service) Refresh() { _ = s.reload(onChange) }

func (s *Service) reload(cause trigger) error {
	if !s.HasFile() {
		return errNoFile
	}
	if err := s.load(cause); err != nil {
		s.log.Warning("Could not reload the policies, the old ones remain in use: %v", err)
		return argv.ReplyError("ERR " + err.Error())
	}
	return nil
}

// Watch calls Refresh when the policy file has changed, until stop is closed. It looks at every tick,
// and waits until the file is the same at two in a row, so as not to read half of a write.
func (s *Service) Watch(ticks <-chan time.Time, stop <-chan struct{}) {
	var previous fileState
	for {
		select {
		case <-stop:
			return
		case <-ticks:
		}
		s.loading.Lock()
		s.keep() // a write may have failed, or CONFIG SET may have changed where the server saves
		state := stateOf(s.path)
		changed := !state.equals(s.seen)
		s.loading.Unlock()
		if changed && state.equals(previous) {
			s.Refresh()
		}
		previous = state
	}
}

// List answers CL.POLICY LIST.
func (s *Service) List(w *resp.Writer) {
	set := s.current.Load()
	w.Map(5)
	writeText(w, "digest", set.Digest)
	w.BulkString("policies")
	w.Array(len(set.Policies))
	for _, p := range set.Policies {
		w.BulkString(p.Name)
	}
	writeList(w, "plans", set.Plans)
	writeList(w, "lines", set.Lines)
	writeList(w, "differs", s.Drift.Differing())
}

func writeList(w *resp.Writer, field string, texts []string) {
	w.BulkString(field)
	w.Array(len(texts))
	for _, text := range texts {
		w.BulkString(text)
	}
}
