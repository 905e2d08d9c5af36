package web

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// This file changes a customer only if the assignments are still those that the page has seen. The check
// and the change are one transaction wherever the session may use one. Elsewhere, and while the
// customer's slot moves, one round trip lies between them.

// maxChangeCommands is how many commands a dialog needs.
const maxChangeCommands = 2

// A changeRequest has the commands of a dialog, without the identity.
type changeRequest struct {
	sessionOptions
	ID       string // as describe.Name writes it
	Version  string // of the assignments that the page has seen
	Policy   string // any one, or none: it keeps the reply of CL.USAGE short
	Commands [][]string
}

func (r changeRequest) check() error {
	isOther := func(words []string) bool {
		return len(words) == 0 || !slices.Contains([]string{"CL.ASSIGN", "CL.UNASSIGN", "CL.RESET"}, words[0])
	}
	if len(r.Commands) == 0 || len(r.Commands) > maxChangeCommands || slices.ContainsFunc(r.Commands, isOther) {
		return errConsoleCommand
	}
	return nil
}

type changeAnswer struct {
	IsOutdated bool `json:"outdated"` // the assignments are others, so nothing was done
}

// versionOf returns a fingerprint of the assignments in a reply of CL.USAGE.
func versionOf(assignments []object) string {
	hash := sha256.New()
	for _, a := range assignments {
		fmt.Fprintf(hash, "%q %q %q %q %v\n", textOf(a, "kind"), textOf(a, "policy"), textOf(a, "limit"), textOf(a, "value"), a["ends_at"])
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

func (p *Port) change(s *consoleSession, r changeRequest) (answer changeAnswer, err error) {
	id, err := describe.ParseName(r.ID)
	if err != nil {
		return answer, err
	}
	commands := make([][]string, len(r.Commands))
	for i, words := range r.Commands {
		commands[i] = slices.Concat(words[:1], []string{id}, words[1:])
		if err := refuseDoubtfulOverride(commands[i]); err != nil {
			return answer, err
		}
	}
	owner, key := ownerOf(p.View(), id), string(policy.AppendPrefix(nil, []byte(id)))
	// A watch that is not followed by EXEC ends with the session.
	isWatched := p.mayWatch(s, key) && p.doAt(s, owner, []string{"WATCH", key})[0].err == nil
	read := []string{"CL.USAGE", id}
	if r.Policy != "" {
		read = append(read, r.Policy)
	}
	usage := p.doAt(s, owner, read)[0]
	if usage.err != nil {
		isWatched = false
		if usage.reply, err = p.follow(s, read, explainAt(owner, usage.err)); err != nil {
			return answer, err
		}
	}
	switch {
	case versionOf(toObjects(toObject(usage.reply), "assignments")) != r.Version:
		answer.IsOutdated = true
	case isWatched:
		answer.IsOutdated, err = p.doInTransaction(s, owner, commands)
	default:
		err = p.doInTurn(s, owner, commands)
	}
	return answer, err
}

// mayWatch reports whether the session may use a transaction.
func (p *Port) mayWatch(s *consoleSession, key string) bool {
	return !slices.ContainsFunc([]string{"WATCH", "MULTI", "EXEC"}, func(name string) bool {
		return p.denial(s, []string{name}, acl.Key{Name: []byte(key)}) != nil
	})
}

// doInTransaction runs commands unless a watched key has changed.
func (p *Port) doInTransaction(s *consoleSession, node *cluster.Node, commands [][]string) (hasChanged bool, err error) {
	// In one pipeline with a MULTI that is refused, the commands would run by themselves.
	if err := p.doAt(s, node, []string{"MULTI"})[0].err; err != nil {
		return false, explainAt(node, err)
	}
	results := p.doAt(s, node, append(slices.Clone(commands), []string{"EXEC"})...)
	for _, r := range results {
		err = cmp.Or(err, r.err)
	}
	if err != nil {
		return false, explainAt(node, err)
	}
	return results[len(results)-1].reply == nil, nil
}

// doInTurn runs commands until one fails.
func (p *Port) doInTurn(s *consoleSession, node *cluster.Node, commands [][]string) error {
	for _, words := range commands {
		if err := p.doAt(s, node, words)[0].err; err != nil {
			if _, err := p.follow(s, words, explainAt(node, err)); err != nil {
				return err
			}
		}
	}
	return nil
}
