package usage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// Command is cellserver usage.
var Command = cli.Command{
	Name: "usage", Arguments: "[OPTION]... NAME",
	Summary: "say whether a caller's or key's next call passes, and why not",
	Details: "It assumes a cost of 1, and exits with 0 for either answer. Write NAME as `top` prints it, with any quotes.",
	Options: []cli.Option{
		{Name: "policy", Value: "NAME", Help: "show only this policy, such as `api` or `api:pro`; repeatable"},
		{Name: "limit", Value: "RULE", Help: "judge a key by this limit, such as `\"15 30 60\"`, and not by the one that last refused it"},
	},
	Shared: remote.ReportOptions,
	Run:    run,
}

// A lookup reads what a server knows of one name.
type lookup struct {
	session *remote.Session
	address string // of the node that has answered last
	name    string
	words   verdict.Wording
	refused []describe.RankedKey

	callsNamePlans bool // the name's master has had such a call since its start
}

func (l *lookup) do(command string, more ...string) (reply any, err error) {
	reply, l.address, err = l.session.DoAtOwner(l.address, append([]string{command, l.name}, more...)...)
	return reply, err
}

func run(call *cli.Call) error {
	if len(call.Args) != 1 {
		return call.UsageError()
	}
	if call.Has("limit") && call.Has("policy") {
		return errors.New("--limit is for a key and --policy for a caller, so give only one of them")
	}
	name, err := describe.ParseName(call.Args[0])
	if err != nil {
		return err
	}
	if strings.HasPrefix(call.Args[0], "redis://") || strings.HasPrefix(call.Args[0], "rediss://") { // the report would show its password
		return errors.New("give the URL after --url, and then a name; a name that looks like a URL needs double quotes")
	}
	var given *keyLimit
	if call.Has("limit") {
		arguments, text, err := describe.InspectArguments(call.Value("limit", ""))
		if err != nil {
			return fmt.Errorf("--limit: %w", err)
		}
		given = &keyLimit{verdict.KeyLimit{Arguments: arguments, Text: text}, "that you gave"}
	}
	session, err := remote.NewSession(call)
	if err != nil {
		return err
	}
	defer session.Close()
	entry, err := session.Enter()
	if err != nil {
		return err
	}
	now := time.Now()
	if micros := entry.Info.Int("server_time_usec"); micros > 0 {
		now = time.UnixMicro(micros)
	}
	l := lookup{session: session, address: entry.Address, name: name, words: verdict.ForTerminal(now)}
	r, err := l.read(call.Values("policy"), given)
	if err != nil {
		return fmt.Errorf("%s: %w", l.address, err)
	}
	r.Notes = append(r.Notes, slices.Concat(entry.Notes, entry.Info.DatabaseNotes(session.DB))...)
	return call.Print(r)
}

// read looks for a caller unless a limit is given, and for a key unless policies are.
func (l *lookup) read(policies []string, given *keyLimit) (*report, error) {
	r := &report{Name: describe.Name(l.name), Notes: []string{}, words: l.words}
	var callerErr, keyErr error
	if given == nil {
		r.Caller, callerErr = l.readCaller(policies)
	}
	if len(policies) == 0 {
		r.Key, keyErr = l.readKey()
	}
	for i, err := range []error{callerErr, keyErr} {
		if err == nil {
			continue
		} else if remote.Code(err) != "NOPERM" || r.Caller == nil && r.Key == nil {
			return nil, err
		}
		r.Notes = append(r.Notes, fmt.Sprintf("A %s of this name is not shown: %v.", []string{"caller", "key"}[i], err))
	}
	if err := l.readRefusals(); remote.Code(err) == remote.TooOld {
		return nil, err
	} else if err != nil {
		r.Notes = append(r.Notes, fmt.Sprintf("Recent refusals are not shown: %v.", err))
	}
	if r.Caller != nil {
		r.Caller.FindRefusals(l.name, l.refused)
		if err := l.allowForPlans(r.Caller, len(policies) > 0); err != nil {
			return nil, err
		}
		r.Caller.Judge(l.words)
	}
	if r.Key != nil {
		if err := l.judgeKey(r.Key, given); err != nil {
			return nil, err
		}
	}
	r.dropUnknown()
	r.Similar = l.similarKeys()
	if given == nil && len(policies) == 0 {
		l.allowForKeys(r)
	}
	return r, nil
}

func (l *lookup) readCaller(policies []string) (*verdict.Caller, error) {
	reply, err := l.do("CL.USAGE", policies...)
	if err != nil {
		return nil, err
	}
	return verdict.ParseCaller(reply)
}
