package check

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// Command is cellserver check.
var Command = cli.Command{
	Name: "check", Arguments: "URL | [--fix] [--limits-only] [--against OLD] FILE...",
	Summary: "validate files, or say whether cellserver can replace a Redis",
	Details: "With a URL, it only reads, and exits with 0 if cellserver can replace that Redis. " +
		"URL is " + remote.URLHelp + ". REDISCLI_AUTH may hold the password.\n" +
		"Each FILE is a snapshot, an AOF, an AOF's manifest or a policy file.\n" +
		"With --config, it validates directives, users, passwords, policies and certificates. " +
		"It fails if the server in that dir would hold the policy file back. " +
		"It names the files that are missing or closed to you, but exits with 0, since they may be on another machine.",
	Page: "how-to/migrating.md#checking-a-redis",
	Options: slices.Concat(fileOptions, []cli.Option{
		{Name: "config", Value: "ARG...", Help: "validate a server's arguments, and the files that they name", TakesRest: true},
		sampleOption,
	}),
	Shared: connectOptions,
	Run:    run,
}

var (
	fileOptions = []cli.Option{
		{Name: "fix", Help: "cut an incomplete last command off an AOF, and keep the original"},
		{Name: "limits-only", Help: "count plain strings as skipped"},
		{Name: "against", Value: "OLD", Help: "say what is lost if the policy file replaces OLD"},
	}
	sampleOption   = cli.Option{Name: "sample", Value: "N|all", Help: "read this many keys of each database (default 100000)"}
	connectOptions = slices.Concat([]cli.Option{{Name: "url", Value: "URL", Help: "check the Redis at this URL"}}, remote.TLSOptions)
)

func run(call *cli.Call) error {
	if call.Has("config") {
		return checkConfig(call)
	}
	check, subject, unfit := checkFiles, "files", append([]cli.Option{sampleOption}, connectOptions...)
	if call.Has("url") || slices.ContainsFunc(call.Args, namesServer) || slices.ContainsFunc(call.Values("against"), namesServer) {
		check, subject, unfit = checkRedis, "a URL", fileOptions
	}
	for _, o := range unfit {
		if call.Has(o.Name) {
			return fmt.Errorf("--%s does not apply to %s", o.Name, subject)
		}
	}
	return check(call)
}
