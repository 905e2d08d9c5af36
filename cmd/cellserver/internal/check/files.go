package check

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// checkFiles reports on files that cellserver or Redis has written: cellserver check [--fix] FILE... A manifest stands for all
// files that it lists. With --fix it cuts off a torn tail and keeps the original file beside it. It goes on after a file that
// it can't read. With --limits-only it counts plain strings as left out, as that directive does. It also
// validates policy files, and with --against compares one with the file that it is to replace. For a URL, see checkRedis.
func checkFiles(call *cli.Call) error {
	paths, against, fix := call.Args, call.Values("against"), call.Has("fix")
	server := shard.Sink{LimitsOnly: call.Has("limits-only")}
	if len(against) > 0 {
		if len(against) > 1 || len(paths) != 1 || fix || server.LimitsOnly {
			return errors.New("--against compares two policy files and takes no other option: cellserver check NEW --against OLD")
		}
		return checkAgainst(call, paths[0], against[0])
	}
	if len(paths) == 0 {
		return call.UsageError()
	}
	options := persistence.LoadOptions{NowNanos: time.Now().UnixNano(), Databases: engine.Databases} // the defaults of a start
	bad := 0
	var unread []error
	for _, path := range paths {
		if content, err := readPolicyFile(path); err == nil {
			if set, err := parsePolicyFile(path, content); err != nil {
				fmt.Fprintln(call.Out, err)
				bad++
			} else {
				printPolicies(call, path, set, nil)
			}
			continue
		}
		checked, err := persistence.Check(vfs.OS{}, path, fix, options, persistence.Discard(server.KeepsString))
		if err != nil {
			unread = append(unread, err)
			continue
		}
		for i := range checked {
			fmt.Fprintln(call.Out, &checked[i])
			if checked[i].Err != nil {
				bad++
			}
		}
	}
	if bad > 0 {
		unread = append(unread, fmt.Errorf("%d of the files can't be loaded", bad))
	}
	return errors.Join(unread...)
}

// dataFile matches the name of an RDB file, an AOF or a manifest, and dataStart its first bytes.
var (
	dataFile  = regexp.MustCompile(`\.(rdb|aof|manifest)\b`)
	dataStart = regexp.MustCompile(`^(REDIS\d|VALKEY\d|VCS\x01|\*|#TS:|file \S+ seq )`)
)

// readPolicyFile returns the content of a file that is none of those that a server writes.
func readPolicyFile(path string) (content string, err error) {
	if !dataFile.MatchString(filepath.Base(path)) {
		file, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer file.Close()
		start, err := io.ReadAll(io.LimitReader(file, policy.MaxFileBytes+1))
		if err != nil || !dataStart.Match(start) {
			return string(start), err
		}
	}
	return "", fmt.Errorf("%s is a snapshot, an AOF or a manifest, not a policy file", path)
}

func loadPolicyFile(path string) (*policy.Set, error) {
	content, err := readPolicyFile(path)
	if err != nil {
		return nil, err
	}
	return parsePolicyFile(path, content)
}

// parsePolicyFile is policy.Parse, but tells what to do with a server's configuration, of which it quotes no line.
func parsePolicyFile(path, content string) (*policy.Set, error) {
	set, err := policy.Parse(path, content)
	if err != nil && config.BeginsWithDirective(content) {
		return nil, fmt.Errorf("%s is a server's configuration, not a policy file. Check it with: cellserver check --config %[1]s", path)
	}
	return set, err
}

// checkAgainst prints what a server would log if one policy file replaced another. It fails if anything
// is lost by that.
func checkAgainst(call *cli.Call, path, oldPath string) error {
	set, err := loadPolicyFile(path)
	if err != nil {
		return err
	}
	old, err := loadPolicyFile(oldPath)
	if err != nil {
		return fmt.Errorf("cannot compare with the old file: %w", err)
	}
	costs := policy.Costs(old, set)
	if printPolicies(call, path, set, costs); len(costs) > 0 {
		return fmt.Errorf("compared with %s, something vanishes, stops limiting, starts a new count or locks callers out", oldPath)
	}
	return nil
}

func printPolicies(call *cli.Call, path string, set *policy.Set, costs []string) {
	for _, warning := range set.Warnings {
		fmt.Fprintln(call.Out, "warning:", warning)
	}
	for _, cost := range costs {
		fmt.Fprintf(call.Out, "warning: %s: %s\n", path, cost)
	}
	fmt.Fprintf(call.Out, "%s: %d policies, %d plans, digest %s\n", path, len(set.Policies), len(set.Plans), set.Digest)
}
