package replay

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
)

// Command is cellserver replay.
var Command = cli.Command{
	Name: "replay", Arguments: "[OPTION]... [FILE]...",
	Summary: "suggest limits from logs, or say whom a limit would refuse",
	Details: "It reads common and combined logs, JSON lines, CSV with a header and the output of `redis-cli MONITOR`, " +
		"from files or standard input, also under gzip. It needs no server. Without a rule or a policy, it suggests rules.\n" +
		"It merges files by time, sorts within 250,000 calls, and skips lines over 64 KiB.",
	Page: "how-to/choose-a-limit.md",
	Options: []cli.Option{
		{Name: "rule", Value: "RULE", Help: "try this rule by itself; repeatable"},
		{Name: "policy-file", Value: "FILE", Help: "read policies from this file"},
		{Name: "policy", Value: "NAME", Help: "try this policy, such as `api` or `api:pro`; repeatable"},
		{Name: "plans", Value: "FILE", Help: "take plans and billing days from a CSV file for `sync`"},
		{Name: "column", Value: "ROLE=NAME", Help: "name a column of that file, as for `sync`"},
		{Name: "by", Value: "FIELD", Help: "take the caller from this field (default: the address)"},
		{Name: "time", Value: "FIELD", Help: "take the time from this field"},
		{Name: "cost", Value: "FIELD", Help: "take the cost from this field"},
		{Name: "method", Value: "METHOD", Help: "select requests with this method; repeatable"},
		{Name: "path", Value: "PREFIX", Help: "select paths that begin so; repeatable"},
		{Name: "count", Value: "N", Help: "list N callers (default 5)"},
		{Name: "html", Value: "FILE", Help: "also write a page with charts"},
		cli.JSON,
	},
	Run: run,
}

// gcPercent keeps the garbage of a long log from doubling the memory that its callers take.
const gcPercent = 25

func run(call *cli.Call) error {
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
	r := &replay{log: &accesslog.Log{Options: options}, listed: count}
	if err := cmp.Or(r.addRules(call.Values("rule")), r.addPolicies(call)); err != nil {
		return err
	}
	if len(r.trials) == 0 {
		r.spool = &spool{}
		defer r.spool.close()
	}
	if len(r.trials) == 0 || call.Has("html") {
		r.peaks = &peaks{}
	}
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

func logOptions(call *cli.Call) (o accesslog.Options, err error) {
	for _, name := range []string{"by", "time", "cost", "policy-file", "plans", "html"} {
		if values := call.Values(name); len(values) > 1 || slices.Contains(values, "") {
			return o, fmt.Errorf("--%s takes one name", name)
		}
	}
	o = accesslog.Options{By: call.Value("by", ""), Time: call.Value("time", ""), Cost: call.Value("cost", ""), Paths: call.Values("path")}
	for _, list := range call.Values("method") {
		methods := strings.Fields(strings.ReplaceAll(list, ",", " "))
		if len(methods) == 0 {
			return o, errors.New("--method takes a method, such as POST")
		}
		o.Methods = append(o.Methods, methods...)
	}
	for _, path := range o.Paths {
		if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, "*?") {
			return o, errors.New("--path takes the start of a path, such as /api/, without a pattern or a query")
		}
	}
	return o, nil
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
		file, err := call.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		if path == "-" {
			path = "standard input"
		}
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			return fmt.Errorf("%s is named twice, which would double its calls", path)
		}
		seen, inputs = append(seen, info), append(inputs, accesslog.Input{Name: path, Content: meter.watch(file, info.Size())})
	}
	if err := r.log.Read(inputs, r.add); err != nil || r.spool == nil {
		return err
	}
	return r.suggest(meter)
}
