package replay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
)

// Command is cellserver replay.
var Command = cli.Command{
	Name: "replay", Arguments: "[OPTION]... [FILE]...",
	Summary: "suggest limits from logs, or say whom a limit would refuse",
	Details: "It reads the logs of web servers, proxies and load balancers, JSON, logfmt, CSV and the output of `redis-cli MONITOR`, " +
		"from files or standard input, also under gzip. It needs no server. Without a rule or a policy, it suggests rules.\n" +
		"It merges files by time, sorts within 250,000 calls, and skips lines over 64 KiB.",
	Page: "how-to/choose-a-limit.md",
	Options: []cli.Option{
		{Name: "rule", Value: "RULE", Help: "try this rule by itself; repeatable"},
		{Name: "policy-file", Value: "FILE", Help: "read policies from this file"},
		{Name: "policy", Value: "NAME", Help: "try this policy, such as `api` or `api:pro`; repeatable"},
		{Name: "plans", Value: "FILE", Help: "take plans and billing days from a CSV file for `sync`"},
		{Name: "column", Value: "ROLE=NAME", Help: "name a column of that file, as for `sync`"},
		{Name: "headroom", Value: "PERCENT", Help: "suggest rules for this much more traffic (default 100)"},
		{Name: "log-format", Value: "FORMAT", Help: "read lines by nginx's `log_format` or Apache's `LogFormat`"},
		{Name: "by", Value: "FIELD", Help: "take the caller from this field (default: the address)"},
		{Name: "without-key", Value: "HOW", Help: "for requests without that field: `address` (default), `skip` or `shared`"},
		{Name: "one-caller", Help: "count all calls as one caller's"},
		{Name: "address", Value: "FIELD", Help: "take the peer's address from this field"},
		{Name: "forwarded", Value: "FIELD", Help: "take X-Forwarded-For from this field, or `none`"},
		{Name: "trusted-proxies", Value: "CIDR,...", Help: "trust these proxies, or `none` (default: private addresses)"},
		{Name: "time", Value: "FIELD", Help: "take the time from this field"},
		{Name: "duration", Value: "FIELD[:UNIT]", Help: "subtract this field from the time, as in `took:ms`, or `none`"},
		{Name: "method-field", Value: "FIELD", Help: "take the method from this field"},
		{Name: "path-field", Value: "FIELD", Help: "take the path from this field"},
		{Name: "cost", Value: "FIELD", Help: "take the cost from this field"},
		{Name: "method", Value: "METHOD", Help: "select requests with this method; repeatable"},
		{Name: "path", Value: "PREFIX", Help: "select paths with this prefix; repeatable"},
		{Name: "count", Value: "N", Help: "list N callers (default 5)"},
		{Name: "html", Value: "FILE", Help: "also write a page with charts"},
		cli.JSON,
	},
	Run: run,
}

// gcPercent keeps the garbage of a long log from doubling the memory that its callers take.
const gcPercent = 25

func run(call *cli.Call) error {
	if err := checkOptions(call); err != nil {
		return err
	}
	headroom, err := parseHeadroom(call)
	if err != nil {
		return err
	}
	options, err := logOptions(call)
	if err != nil {
		return err
	}
	count, err := strconv.Atoi(call.Value("count", "5"))
	if err != nil || count < 1 {
		return errors.New("--count takes a number from 1")
	}
	if err := checkPagePath(call.Value("html", "")); err != nil {
		return err
	}
	r := &replay{log: &accesslog.Log{Options: options}, listed: count, headroom: headroom}
	if err := cmp.Or(r.addRules(call.Values("rule")), r.addPolicies(call)); err != nil {
		return err
	}
	if len(r.trials) == 0 {
		r.spool = &spool{}
	}
	if len(r.trials) == 0 || call.Has("html") {
		r.peaks = &peaks{}
	}
	defer r.close()
	r.log.VisitStamps = r.addAsStarts
	debug.SetGCPercent(gcPercent)
	if err := r.readFiles(call); err != nil {
		return err
	}
	report := r.report()
	if call.Has("html") {
		if err := r.writePage(call.Value("html", ""), report); err != nil {
			return fmt.Errorf("--html: %w", err)
		}
	}
	return call.Print(report)
}

func (r *replay) readFiles(call *cli.Call) error {
	paths := call.Args
	if len(paths) == 0 {
		if isTerminal(call.In) {
			return call.UsageError()
		}
		paths = []string{"-"}
	}
	meter := newProgress(call.Err)
	defer meter.clear()
	var inputs []accesslog.Input
	var seen []os.FileInfo
	for _, path := range paths {
		info, err := stat(call, path)
		if err != nil {
			return err
		}
		name := path
		if path == "-" {
			name = "standard input"
		}
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			return fmt.Errorf("%s is named twice, which would double its calls", name)
		}
		seen = append(seen, info)
		open := func() (io.ReadCloser, error) {
			file, err := call.Open(path)
			if err == nil && info.Mode().IsRegular() {
				skipHole(file)
			}
			return file, err
		}
		inputs = append(inputs, accesslog.Input{Name: name, Open: meter.watch(open, info.Size())})
	}
	if err := r.log.Read(inputs, r.add); err != nil || r.spool == nil {
		return err
	}
	if err := r.suggest(meter); err != nil || r.asStarts == nil {
		return err
	}
	return r.asStarts.suggest(meter)
}

// stat leaves a file that exists unopened, since closing a named pipe would end its writer.
func stat(call *cli.Call, path string) (os.FileInfo, error) {
	if path == "-" {
		return call.In.Stat()
	}
	if info, err := os.Stat(path); err == nil {
		return info, nil
	}
	file, err := call.Open(path) // its error hides a URL's password
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return file.Stat()
}
