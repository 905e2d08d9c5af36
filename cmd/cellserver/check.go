package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/vfs"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/shard"
)

const checkUsage = "usage: cellserver check [--fix] [--limits-only] FILE..., or cellserver check NEW --against OLD, or cellserver check redis://HOST"

const checkDetails = `With a URL, it only reads, and exits with 0 if cellserver can replace that Redis.
URL is redis://[user@]host[:port], rediss://... or unix:///path; add ?master_set=NAME for Sentinels.
REDISCLI_AUTH may hold the password.
--sample N reads up to N keys of each database (default 100000), and --sample all every key.
` + tlsDetails + `
Each FILE is a snapshot, an AOF, an AOF's manifest or a policy file.
--fix cuts an incomplete last command off an AOF, and keeps the original beside it.
--limits-only counts plain strings as skipped, as that directive does.
--against OLD says what would be lost if the policy file FILE replaced OLD.
--config, followed by a server's arguments, validates its directives, users, passwords, policies and certificates.
It names the files that are missing or closed to you, but exits with 0, since they may be on another machine.`

// check reports on files that cellserver or Redis has written: cellserver check [--fix] FILE... A manifest stands for all
// files that it lists. With --fix it cuts off a torn tail and keeps the original file beside it. It goes on after a file that
// it can't read. With --limits-only it counts plain strings as left out, as that directive does. It also
// validates policy files, and with --against compares one with the file that it is to replace. For a URL, see checkRedis.
func check(args []string) error {
	if len(args) > 0 && args[0] == "--config" {
		return checkConfig(args[1:])
	}
	if slices.ContainsFunc(args, namesServer) {
		return checkRedis(args)
	}
	var paths, against []string
	fix := false
	var server shard.Sink
	for i := 0; i < len(args); i++ {
		if arg := args[i]; arg == "--against" {
			if i++; i == len(args) {
				return errors.New("--against needs the old policy file; " + checkUsage)
			}
			against = append(against, args[i])
		} else if old, ok := strings.CutPrefix(arg, "--against="); ok {
			against = append(against, old)
		} else if arg == "--fix" {
			fix = true
		} else if arg == "--limits-only" {
			server.LimitsOnly = true
		} else if _, err := os.Stat(arg); err != nil && strings.HasPrefix(arg, "-") {
			return fmt.Errorf("unknown option %s; %s", arg, checkUsage)
		} else {
			paths = append(paths, arg)
		}
	}
	if len(against) > 0 {
		if len(against) > 1 || len(paths) != 1 || fix || server.LimitsOnly {
			return errors.New("--against compares two policy files and takes no other option: cellserver check NEW --against OLD")
		}
		return checkAgainst(paths[0], against[0])
	}
	if len(paths) == 0 {
		return errors.New(checkUsage)
	}
	options := persistence.LoadOptions{NowNanos: time.Now().UnixNano(), Databases: engine.Databases} // the defaults of a start
	bad := 0
	var unread []error
	for _, path := range paths {
		if content, err := readPolicyFile(path); err == nil {
			if set, err := policy.Parse(path, content); err != nil {
				fmt.Println(err)
				bad++
			} else {
				printPolicies(path, set, nil)
			}
			continue
		}
		checked, err := persistence.CheckInto(vfs.OS{}, path, fix, options, persistence.DiscardLike(server.KeepsString))
		if err != nil {
			unread = append(unread, err)
			continue
		}
		for i := range checked {
			fmt.Println(&checked[i])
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
	dataStart = regexp.MustCompile(`^(REDIS\d|VALKEY\d|\*|#TS:|file \S+ seq )`)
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
	return policy.Parse(path, content)
}

// checkAgainst prints what a server would log if one policy file replaced another. It fails if anything
// is lost by that.
func checkAgainst(path, oldPath string) error {
	set, err := loadPolicyFile(path)
	if err != nil {
		return err
	}
	old, err := loadPolicyFile(oldPath)
	if err != nil {
		return fmt.Errorf("cannot compare with the old file: %w", err)
	}
	costs := policy.Costs(old, set)
	if printPolicies(path, set, costs); len(costs) > 0 {
		return fmt.Errorf("compared with %s, something vanishes, stops limiting, starts a new count or locks callers out", oldPath)
	}
	return nil
}

func printPolicies(path string, set *policy.Set, costs []string) {
	for _, warning := range set.Warnings {
		fmt.Println("warning:", warning)
	}
	for _, cost := range costs {
		fmt.Printf("warning: %s: %s\n", path, cost)
	}
	fmt.Printf("%s: %d policies, %d plans, digest %s\n", path, len(set.Policies), len(set.Plans), set.Digest)
}
