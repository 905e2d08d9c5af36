package redischeck

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/resp"
)

// checkSettings gives each of the server's settings to cellserver's own parser.
func checkSettings(n *node, r *Report) {
	settings, err := ask(n, (*rueidis.RedisMessage).AsStrMap, "CONFIG", "GET", "*")
	if err == nil && len(settings) == 0 {
		err = refusal("CONFIG GET shows none")
	}
	if err != nil {
		n.hidesSettings = kindOfFailure(err) == byHand
		r.add(kindOfFailure(err), "the settings (%v); put those that you need into a file for cellserver check --config", err)
		return
	}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		// These name files, which the parser would look for on this machine. A name with a dot belongs
		// to a module.
		if name == "dir" || strings.EqualFold(name, "include") || strings.Contains(name, ".") || settings[name] == "" {
			continue
		}
		ours := config.Default()
		_, known := ours.Lookup(name)
		err := ours.Load([]string{"-"}, strings.NewReader(resp.Quote(name)+" "+resp.Quote(settings[name])))
		if line, refused := errors.AsType[*config.Error](err); refused && known {
			r.add(obstacle, "the setting %s, which you must leave out: %v", name, line.Err)
		} else if err != nil {
			unknown = append(unknown, name) // CONFIG GET cannot tell whether anyone has set it
		}
		for _, warning := range ours.Warnings {
			r.add(note, "%s", warning)
		}
	}
	if len(unknown) > 0 {
		r.add(note, "cellserver does not start if its configuration names %s", list(unknown))
	}
	noteRisks(settings, r)
}

// noteRisks names settings that cellserver accepts, but whose effect may come as a surprise.
func noteRisks(settings map[string]string, r *Report) {
	if settings["stop-writes-on-bgsave-error"] == "yes" && settings["save"] != "" {
		r.add(note, "do not copy stop-writes-on-bgsave-error yes: with it, a full disk stops all decisions")
	}
	if settings["appendonly"] == "no" {
		r.add(note, "do not copy appendonly no: with it, a crash loses all usage since the last snapshot")
	}
	if replicas := number(settings["min-replicas-to-write"]); replicas > 0 && settings["min-replicas-max-lag"] != "0" {
		r.add(note, "min-replicas-to-write stops all decisions until cellserver has %s", count(replicas, "replica"))
	}
	switch policy, isBounded := settings["maxmemory-policy"], number(settings["maxmemory"]) > 0; {
	case policy == config.NoEviction && isBounded:
		r.add(note, "do not copy maxmemory-policy noeviction: with it, even short limits refuse new callers once the memory is full")
	case policy != config.NoEviction && policy != config.VolatileShort && policy != "":
		r.add(note, "do not copy maxmemory-policy %s: with it, a full server can evict budgets and tickets", policy)
	}
	if settings["notify-keyspace-events"] != "" {
		r.add(note, `notify-keyspace-events is on: in cellserver, CL.THROTTLE causes only the event "new", and "expired" can be late`)
	}
}

// addedRules appear in ACL LIST although nobody has written them, and would mean nothing to cellserver.
// Redis 6 spells categories out, with commands that Redis 7 has dropped. $all is Dragonfly's default
// of all databases.
var addedRules = strings.Fields("+post -post +host: -host: +stralgo -stralgo $all")

// checkUsers gives each user's ACL rules to cellserver's own parser.
func checkUsers(n *node, r *Report) {
	if major, _, _ := strings.Cut(n.Fields["redis_version"], "."); number(major) < 6 {
		return // it has no ACLs
	}
	users, err := ask(n, (*rueidis.RedisMessage).AsStrSlice, "ACL", "LIST")
	if err != nil {
		r.add(kindOfFailure(err), "the ACL users, if you have any (%v)", err)
	}
	var commands []acl.Command
	for _, c := range command.All() {
		commands = append(commands, acl.Command{Name: c.FullName(), Categories: c.CategoryNames()})
	}
	store := acl.NewStore(acl.NewCatalogue(commands))
	var refused []string
	added := map[string]bool{}
	for _, user := range users {
		// Without the hashes of passwords, no error can show one.
		words := slices.DeleteFunc(strings.Split(user, " "), func(word string) bool { return strings.HasPrefix(word, "#") })
		if len(words) < 2 {
			continue
		}
		var rules []string
		for _, rule := range words[2:] {
			if slices.Contains(addedRules, rule) {
				added[rule] = true
			} else {
				rules = append(rules, rule)
			}
		}
		err := store.SetUser(words[1], rules)
		if wrong, ok := errors.AsType[*acl.RuleError](err); ok {
			refused = append(refused, words[1]+" ("+wrong.Rule+")")
		} else if err != nil {
			refused = append(refused, words[1])
		}
	}
	if len(added) > 0 {
		r.add(advice, "if you copy users that this server has listed or saved, leave out %s", strings.Join(slices.Sorted(maps.Keys(added)), " "))
	}
	if len(refused) > 0 {
		r.add(obstacle, "ACL users with a rule that cellserver refuses: %s", list(refused))
	}
}
