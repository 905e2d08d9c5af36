package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/persistence"
)

const (
	// markBytes is the length of the mark that ends a full resync. redis-cli --rdb leaves it in a pipe.
	markBytes = 40
	// clockTolerance is how far a file's clock may be ahead of the server's without a warning.
	clockTolerance = time.Minute
)

// Run restores the files in their order, and writes a line about each to out. Connect returns a new
// client for a database. All files, pipes too, are checked to their end before any key is sent.
// Root is the file system that shows the control group whose memory limit applies.
func Run(connect func(db int) (rueidis.Client, error), files []*os.File, out io.Writer, root fs.FS) error {
	if err := checkMemory(root, workBytes); err != nil {
		return fmt.Errorf("nothing was restored: %w", err)
	}
	// A wrong URL must not use a pipe up.
	client, before, err := open(connect)
	if err != nil {
		return err
	}
	options := optionsFor(client, before)
	client.Close()
	inputs := make([]input, len(files))
	for i, file := range files {
		inputs[i], err = check(file, options, root)
		defer inputs[i].close()
		if err != nil {
			return fmt.Errorf("nothing was restored: %w", err)
		}
	}

	// A pipe can take long, and a restart or a failover before the first key loses none of them.
	if client, before, err = open(connect); err != nil {
		return err
	}
	defer client.Close()
	options = optionsFor(client, before)
	s := &sender{Sink: discard, root: root, connect: connect, first: client, client: client}
	defer s.use(0)
	options.Progress = func(int64) error { return s.err }
	var usable, otherDatabases int64
	for _, in := range inputs {
		found, err := read(in.name, in.file, options, s)
		if err == nil {
			s.flush()
		}
		if err = cmp.Or(s.err, err); err != nil {
			return fmt.Errorf("the restore broke off after %d keys, and is safe to repeat: %w", s.restored, err)
		}
		describe(out, in.name, found, options.NowNanos)
		usable, otherDatabases = usable+found.Entries+found.Expired, otherDatabases+found.OtherDatabases
	}
	switch err := before.confirm(client); {
	case err != nil:
		return fmt.Errorf("keys may be missing: %w", err)
	case otherDatabases > 0:
		return fmt.Errorf("restored %d keys, but not the %d in other databases: a cluster's ordinary port has only database 0. "+
			"Its standalone-port and a single server have at most 0 to %d",
			s.restored, otherDatabases, engine.Databases-1)
	case usable == 0:
		return errors.New("nothing was restored: the backup has no limits or strings")
	case s.plain > 0:
		fmt.Fprintf(out, "left out: %d plain strings, because the server has limits-only yes\n", s.plain)
	}
	fmt.Fprintf(out, "restored %d keys\n", s.restored)
	return nil
}

// open connects to database 0, and finds the masters.
func open(connect func(db int) (rueidis.Client, error)) (rueidis.Client, masters, error) {
	client, err := connect(0)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot connect: %w", err)
	}
	found, err := findMasters(client)
	if err != nil {
		client.Close()
		return nil, nil, fmt.Errorf("nothing was restored: %w", err)
	}
	return client, found, nil
}

// optionsFor lets the servers' clocks say what has expired, since this machine's may be wrong.
func optionsFor(client rueidis.Client, m masters) persistence.RDBOptions {
	options := persistence.RDBOptions{NowNanos: m.earliestClock(), Databases: engine.Databases, SkipOtherDatabases: true}
	if client.Mode() == rueidis.ClientModeCluster {
		options.Databases = 1
	}
	return options
}

// read passes a file's keys to a sink. Unlike a server's start, it refuses a file that goes on after its
// end, because the rest may be a second backup or the commands of an AOF.
func read(name string, file io.Reader, options persistence.RDBOptions, sink persistence.Sink) (persistence.Found, error) {
	const endless = 1 << 62
	source := &io.LimitedReader{R: file, N: endless} // N counts the bytes that are read
	found, size, err := persistence.ReadRDB(source, options, sink)
	if err == nil {
		_, err = io.CopyN(io.Discard, source, markBytes+1)
		if rest := endless - source.N - size; rest != 0 && rest != markBytes {
			err = errors.New("more data follows the end of the RDB file; restore one file at a time, and no AOF")
		} else if err == io.EOF {
			return found, nil
		}
	}
	return found, fmt.Errorf("%s: %w", name, err)
}

func describe(out io.Writer, name string, found persistence.Found, nowNanos int64) {
	text := fmt.Sprintf("%s: %d keys, and %d that have expired", name, found.Entries, found.Expired)
	if leftOut := (&persistence.Loaded{Found: found}).Warning(); leftOut != "" {
		text += "; " + leftOut
	}
	if ahead := time.Duration(found.ClockNanos - nowNanos); ahead > clockTolerance {
		text += fmt.Sprintf("; warning: its clock is %v ahead of the server's, so its keys last that much longer", ahead.Round(time.Second))
	}
	fmt.Fprintln(out, text)
}
