package acl

import (
	_ "embed"
	"errors"
	"slices"
	"strings"
	"sync"
)

// This file has the rules that came after Redis 7.0.

// errDatabases refuses Valkey's db= and resetdbs: ignoring them would give the user every database.
var errDatabases = errors.New("cellserver cannot restrict a user to some databases: remove the rule, and restrict keys instead")

func restrictsDatabases(rule string) bool {
	rule = strings.ToLower(rule)
	return rule == "resetdbs" || strings.HasPrefix(rule, "db=")
}

// errRoles refuses Valkey's roles: ignoring them would leave their users without permissions.
var errRoles = errors.New("cellserver has no roles: give each user the rules of its roles, each role's in parentheses")

func assignsRoles(rule string) bool { return strings.HasPrefix(strings.ToLower(rule), "role=") }

// laterList has the commands and subcommands that COMMAND lists in Redis 8.12 or Valkey 9.2 and not
// in Redis 7.0, one line "name category..." each.
//
//go:embed later-commands.txt
var laterList string

// laterCommands gives the categories of each command in laterList.
var laterCommands = sync.OnceValue(func() map[string][]string {
	commands := make(map[string][]string)
	for line := range strings.Lines(laterList) {
		words := strings.Fields(line)
		commands[words[0]] = words[1:]
	}
	return commands
})

// laterCategories are those of Valkey 9.2, and of Redis 8.12 and the modules that come with it. No command that is
// served here belongs to one.
var laterCategories = []string{"array", "bloom", "cms", "cuckoo", "json", "pathhash", "search", "tdigest", "timeseries", "topk"}

// isLater says whether a rule without its sign, in lower case, names a later command or category.
// Only an allowed command without subcommands may have a first argument.
func isLater(name string, allow bool) bool {
	if category, is := strings.CutPrefix(name, "@"); is {
		return slices.Contains(laterCategories, category)
	}
	if _, known := laterCommands()[name]; known {
		return true
	}
	command, argument, _ := strings.Cut(name, "|")
	_, known := laterCommands()[command]
	_, isContainer := laterCommands()[command+"|help"]
	return allow && known && !isContainer && argument != "" && !strings.Contains(argument, "|") && !hasSpaces(argument)
}

// applyLater carries out + or - of a name that the catalogue lacks. No such command can run here, so
// the rule is only kept, for a file that goes back to Redis or Valkey.
func (s *selector) applyLater(name string, allow bool) error {
	name = strings.ToLower(name)
	if !isLater(name, allow) {
		return errUnknownName
	}
	s.forgetLater(name, allow)
	sign := "-"
	if allow {
		sign = "+"
	}
	s.later = append(s.later, sign+name)
	return nil
}

// forgetLater drops the kept rules that a rule on a command or an @category overrides. They are
// described after all others, and so would win.
func (s *selector) forgetLater(name string, allow bool) {
	name = strings.ToLower(name)
	category, isCategory := strings.CutPrefix(name, "@")
	s.later = slices.DeleteFunc(s.later, func(rule string) bool {
		kept := rule[1:]
		categories, known := laterCommands()[kept]
		if command, _, _ := strings.Cut(kept, "|"); !known {
			categories = laterCommands()[command]
		}
		// A later category may overlap any other, and must not allow again what this one takes away.
		overlaps := slices.Contains(categories, category) ||
			!allow && strings.HasPrefix(rule, "+@") && slices.Contains(Categories, category)
		return kept == name || strings.HasPrefix(kept, name+"|") || isCategory && overlaps
	})
}
