package redischeck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/resp"
)

var ourCommands = command.NewTable()

// toolCommands are those on which no application depends: operators, monitoring and other servers
// send them, or clients try them in a handshake. A name also stands for its subcommands. Any other
// command that cellserver lacks is an obstacle, including one that a later Redis adds.
var toolCommands = strings.Fields(`
	acl backup cluster commandlog config hotkeys latency memory module slowlog
	pfdebug pfselftest script|debug script|show sflush trimslots post host_
	function|delete function|dump function|flush function|kill function|list function|restore function|stats
	client|capa client|import-source client|maint_notifications
	addreplicaof dfly dflycluster dflymigrate repltakeover
	ft._list ft.config _ft.config search.clusterinfo search.clusterrefresh timeseries.refreshcluster`)

func isToolCommand(name string) bool {
	container, sub, _ := strings.Cut(name, "|")
	return sub == "help" || slices.Contains(toolCommands, name) || slices.Contains(toolCommands, container)
}

const daySeconds = 24 * 60 * 60

// commandStats sums the servers' INFO commandstats, which include the calls of scripts. The maps
// hold only commands that cellserver lacks.
type commandStats struct {
	onMasters, onReplicas map[string]int64
	rejected, byTools     map[string]bool
	throttles, writes     int64   // that succeeded on masters
	uptimeSeconds         []int64 // of each server
	wasReset              bool
	hasRedisCell          bool
}

func newCommandStats() commandStats {
	return commandStats{
		onMasters: map[string]int64{}, onReplicas: map[string]int64{},
		rejected: map[string]bool{}, byTools: map[string]bool{},
	}
}

func (s *commandStats) add(in info) {
	s.uptimeSeconds = append(s.uptimeSeconds, in.Int("uptime_in_seconds"))
	s.hasRedisCell = s.hasRedisCell || slices.Contains(in.Modules, "redis-cell")
	for field, value := range in.Fields {
		name, ok := strings.CutPrefix(strings.ToLower(field), "cmdstat_")
		if !ok {
			continue
		}
		name = strings.ReplaceAll(name, " ", "|") // Dragonfly has "acl list"
		stats := resp.InfoPairs(value)
		calls := number(stats["calls"]) // includes failed calls, but not rejected ones
		shown := strings.ToUpper(strings.ReplaceAll(name, "|", " "))
		switch ours := ourCommands.Named([]byte(name)); {
		case name == "config|resetstat":
			s.wasReset = s.wasReset || calls > 0
		case ours != nil:
			if in.isMaster() {
				s.addEvidence(ours, calls-number(stats["failed_calls"]))
			}
		case isToolCommand(name):
			s.byTools[shown] = true
		case calls == 0:
			s.rejected[shown] = true
		case in.isMaster():
			s.onMasters[shown] += calls
		default:
			s.onReplicas[shown] += calls
		}
	}
}

// addEvidence counts calls that show an application at work. Reads do not, as the check sends some.
func (s *commandStats) addEvidence(c *command.Command, calls int64) {
	if c.Name == "cl.throttle" {
		s.throttles += calls
	} else if c.Has(command.Write) && c.Has(command.DenyOOM) {
		s.writes += calls
	}
}

func (s *commandStats) conclude(r *Report) {
	// A replica also counts the writes that its master sends.
	maps.DeleteFunc(s.onReplicas, func(name string, _ int64) bool { return s.onMasters[name] > 0 })
	maps.DeleteFunc(s.rejected, func(name string, _ bool) bool { return s.onMasters[name]+s.onReplicas[name] > 0 })
	if len(s.onMasters) > 0 {
		r.add(otherUse, "commands that cellserver lacks: %s", mostCalled(s.onMasters))
	}
	if len(s.onReplicas) > 0 {
		r.add(otherUse, "commands on replicas that cellserver lacks: %s", mostCalled(s.onReplicas))
	}
	if len(s.rejected) > 0 {
		r.add(note, "cellserver lacks %s, of which Redis has rejected every call", list(slices.Sorted(maps.Keys(s.rejected))))
	}
	if len(s.byTools) > 0 {
		r.add(note, "cellserver lacks %s, which only tools and handshakes use", list(slices.Sorted(maps.Keys(s.byTools))))
	}
	switch {
	case s.throttles == 0 && (s.hasRedisCell || s.writes == 0):
		r.add(unseen, "any call of a rate limiter; check again after your applications have run")
	case s.wasReset:
		r.add(note, "the statistics were reset at an unknown time, so they may lack commands that are rarely called")
	case slices.Min(s.uptimeSeconds) < daySeconds:
		r.add(note, "the statistics cover less than a day, so they may lack commands that are rarely called")
	}
}

func mostCalled(calls map[string]int64) string {
	names := slices.SortedFunc(maps.Keys(calls), func(a, b string) int {
		return cmp.Or(cmp.Compare(calls[b], calls[a]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%s)", name, count(calls[name], "call"))
	}
	return list(names)
}

func (s *commandStats) summary() string {
	text := count(s.throttles, "call") + " of CL.THROTTLE"
	if s.writes > 0 {
		text += " and " + count(s.writes, "write") + " of strings"
	}
	switch seconds := slices.Min(s.uptimeSeconds); {
	case s.wasReset:
		return text + " since CONFIG RESETSTAT"
	case seconds >= 2*daySeconds:
		return text + " in " + count(seconds/daySeconds, "day")
	case seconds >= 2*3600:
		return text + " in " + count(seconds/3600, "hour")
	case seconds >= 2*60:
		return text + " in " + count(seconds/60, "minute")
	default:
		return text + " in " + count(seconds, "second")
	}
}

// checkModules accepts the modules that come with Redis and Valkey, since any use of them shows as
// commands or keys. Another module may work without either, for example by authenticating clients.
func checkModules(n *node, r *Report) {
	names := slices.Clone(n.Modules)
	if !n.Sections["modules"] { // before Redis 6
		modules, err := ask(n, (*rueidis.RedisMessage).ToArray, "MODULE", "LIST")
		if err != nil {
			r.add(kindOfFailure(err), "the modules (%v)", err)
		}
		for _, module := range modules {
			fields, _ := module.AsStrMap() // without a name, it counts as unknown
			names = append(names, fields["name"])
		}
	}
	slices.Sort(names)
	var bundled, unknown []string
	for _, name := range names {
		switch name {
		case "redis-cell", "vectorset", "lua": // the last two have no loadmodule line
		case "bf", "json", "ReJSON", "RedisCompat", "search", "timeseries":
			bundled = append(bundled, name)
		default:
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		r.add(otherUse, "modules that cellserver cannot load: %s", list(unknown))
	}
	if len(bundled) > 0 {
		r.add(note, "give cellserver no loadmodule line for %s", list(bundled))
	}
}

// checkFeatures finds what the names of commands do not show.
func checkFeatures(in info, r *Report) {
	if functions := in.Int("number_of_functions"); functions > 0 {
		r.add(otherUse, "%s from FUNCTION LOAD, which cellserver cannot run", count(functions, "function"))
	}
	if in.Int("total_blocking_keys") > 0 { // Redis counts a BLPOP only when it returns
		r.add(otherUse, "clients that wait for a list, a sorted set or a stream")
	}
	called := func(name string) bool { return number(resp.InfoPairs(in.Fields["cmdstat_"+name])["calls"]) > 0 }
	if in.Int("tracking_total_keys")+in.Int("tracking_total_prefixes") > 0 || called("client|caching") {
		r.add(otherUse, "clients cache values by CLIENT TRACKING, and cellserver refuses such reads, as it sends no invalidations")
	} else if called("client|tracking") { // some clients always do in their handshake
		r.add(note, "clients turn on CLIENT TRACKING; they must not cache values, as cellserver refuses the reads that it would track")
	}
}
