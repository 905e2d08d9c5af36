package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/vfs"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/shard"
)

const checkUsage = "usage: cellserver check [--fix] [--limits-only] FILE..."

// check reports on files that cellserver or Redis has written: cellserver check [--fix] FILE... A manifest stands for all
// files that it lists. With --fix it cuts off a torn tail and keeps the original file beside it. It goes on after a file that
// it can't read. With --limits-only it counts plain strings as left out, as that directive does. It also
// validates policy files.
func check(args []string) error {
	var paths []string
	fix := false
	var server shard.Sink
	for _, arg := range args {
		if arg == "--fix" {
			fix = true
		} else if arg == "--limits-only" {
			server.LimitsOnly = true
		} else if _, err := os.Stat(arg); err != nil && strings.HasPrefix(arg, "-") {
			return fmt.Errorf("unknown option %s; %s", arg, checkUsage)
		} else {
			paths = append(paths, arg)
		}
	}
	if len(paths) == 0 {
		return errors.New(checkUsage)
	}
	options := persistence.LoadOptions{NowNanos: time.Now().UnixNano(), Databases: engine.Databases} // the defaults of a start
	bad := 0
	var unread []error
	for _, path := range paths {
		if content, isPolicies := readPolicyFile(path); isPolicies {
			if !checkPolicies(path, content) {
				bad++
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
func readPolicyFile(path string) (content string, isPolicies bool) {
	if dataFile.MatchString(filepath.Base(path)) {
		return "", false
	}
	file, err := os.Open(path)
	if err != nil {
		return "", false
	}
	defer file.Close()
	start, err := io.ReadAll(io.LimitReader(file, policy.MaxFileBytes+1))
	return string(start), err == nil && !dataStart.Match(start)
}

func checkPolicies(path, content string) (ok bool) {
	set, err := policy.Parse(path, content)
	if err != nil {
		fmt.Println(err)
		return false
	}
	for _, warning := range set.Warnings {
		fmt.Println("warning:", warning)
	}
	fmt.Printf("%s: %d policies, %d plans, digest %s\n", path, len(set.Policies), len(set.Plans), set.Digest)
	return true
}
