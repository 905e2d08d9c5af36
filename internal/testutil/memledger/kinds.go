package memledger

import (
	"strconv"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// Policies is the policy file that the server needs.
const Policies = `
monthly   minute  100000/1m
monthly   long    500/month
refilled  long    500/4h
logged    long    500/1d log
logged    longer  500/1d sliding
assigned  long    0/month
lockout   tries   1/15m log  ban 24h
signin    tries   5/15m log  ban 1h
trial     month   500/month  shadow
`

// Each call costs the same, and five calls use up a limit. A bucket of 500 in four hours is a long limit
// whose key begins with less than an hour to live.
const (
	cost      = 100
	mostCalls = 5
)

// A lifetime says which skip of the time resets a usage.
type lifetime int

const (
	aDay lifetime = iota // or less: any skip
	aMonth
	forever
)

// A trait is a way in which a kind differs from the plainest.
type trait int

const (
	limits      trait = 1 << iota // it refuses the sixth call, with a status other than 0
	refunds                       // it takes a negative $cost
	grows                         // a known caller's call may need memory
	once                          // a second call would change nothing
	alwaysFits                    // it never gets OOM
	lastDecides                   // the last reply acknowledges the call, and not the first
	needsAnHour                   // a key that begins in the month's last hour cannot be told from a short one
	bans                          // the call counts if its reply reports a long ban
	reserves                      // the call opens a ticket
)

// A kind is one way to keep a caller's usage for long. Its commands are separated by semicolons, and
// Ledger.variable explains their variables.
type kind struct {
	name     string
	lifetime lifetime
	traits   trait
	first    string // the commands of a caller's first call, if they differ
	call     string
	read     string                     // each of these commands shows the usage
	tokens   func(respclient.Reply) int // in its reply; nil if the reply is 1 for the right usage
}

func (k *kind) has(t trait) bool { return k.traits&t != 0 }

const (
	bucket     = " 499 500 14400 "
	month      = " WINDOW 500 MONTH "
	witness    = " $witness 9 1 60 "
	probeMonth = "CL.PROBE $key" + month + "0"
	current    = "EXISTS $key:$calls"
)

var scripts = map[string]string{
	"throttle":      "return redis.call('CL.THROTTLE', KEYS[1], 'WINDOW', 500, 'MONTH', ARGV[1])",
	"shortThenLong": "redis.call('SET', KEYS[1], 1, 'EX', 600) return redis.call('CL.THROTTLE', KEYS[2], 'WINDOW', 500, 'MONTH', 100)",
	"ignoreErrors":  "redis.pcall('SET', KEYS[1], 1, 'EX', 600) redis.pcall('CL.THROTTLE', KEYS[2], 'WINDOW', 500, 'MONTH', 100) return 1",
	"count":         "local n = redis.call('INCRBY', KEYS[1], 100) if n == 100 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n",
}

// throttled returns the kind that sends a command with a key, a limit and the cost.
func throttled(name, command, limit string, lifetime lifetime, traits trait) kind {
	return kind{name, lifetime, traits, "", command + " $key" + limit + "$cost", "CL.PROBE $key" + limit + "0", taken}
}

// The first kinds are the most common budgets.
var kinds = []kind{
	throttled("month", "CL.THROTTLE", month, aMonth, limits|refunds),
	{"check", aMonth, limits, "", "CL.CHECK $key monthly 100", "CL.USAGE $key monthly", used},
	throttled("bucket", "CL.THROTTLE", bucket, aDay, limits|refunds),
	throttled("day", "CL.THROTTLE", " WINDOW 500 DAY ", aDay, limits|refunds),
	throttled("closing", "CL.THROTTLE", " WINDOW 500 $soon ", aDay, limits), // a window from 1970 that is in its last hour
	throttled("sliding", "CL.THROTTLE", " SLIDING 500 86400 ", aDay, limits|refunds),
	throttled("log", "CL.THROTTLE", " LOG 500 86400 ", aDay, limits|refunds|grows),
	throttled("take", "CL.TAKE", bucket, aDay, 0),
	throttled("take-month", "CL.TAKE", month, aMonth, 0),
	throttled("debit", "CL.DEBIT", bucket, aDay, refunds),
	throttled("debit-month", "CL.DEBIT", month, aMonth, refunds),
	{"millis", aDay, limits, "", "CL.PTHROTTLE $key 499 500 14400000 100", "CL.PROBE $key" + bucket + "0", taken},
	{"schedule", aDay, limits, "", "CL.SCHEDULE $key" + bucket + "100 0", "CL.PROBE $key" + bucket + "0", taken},
	{"several", aMonth, limits, "", "CL.MTHROTTLE" + witness + "1 $key" + month + "100 $key:2" + month + "100",
		probeMonth + "; CL.PROBE $key:2" + month + "0", taken},
	{"permits", aDay, limits | grows, "", "CL.ACQUIRE $key 5 86400000 $calls", "CL.INSPECT $key PERMITS 5", held},

	{"check-bucket", aDay, limits, "", "CL.CHECK $key refilled 100", "CL.USAGE $key refilled", used},
	{"check-log", aDay, limits | grows, "", "CL.CHECK $key logged 100", "CL.USAGE $key logged", used},
	{"charge", aMonth, refunds, "", "CL.CHARGE $key monthly $cost", "CL.USAGE $key monthly", used},
	{"mcheck", aMonth, limits, "", "CL.MCHECK $witness 10/1m 1 $key monthly 100 $key:2 monthly 100",
		"CL.USAGE $key monthly; CL.USAGE $key:2 monthly", used},
	{"mcheck-rule", aMonth, limits, "", "CL.MCHECK $key 500/month 100", probeMonth, taken},
	{"reserve", aMonth, limits | grows | reserves, "", "CL.RESERVE $ticket $ticketMillis $key monthly 100", "CL.USAGE $key monthly", used},
	{"override", aDay, grows, "", "CL.ASSIGN $key LIMIT assigned long $total/month EX 86400", "CL.USAGE $key assigned", assigned},
	{"block", aDay, once | alwaysFits, "", "CL.ASSIGN $key BLOCK EX 86400", "CL.USAGE $key assigned", blocked},
	{"ban", aDay, once | alwaysFits | bans, "", "CL.CHECK $key lockout 2", "CL.USAGE $key lockout", banned},

	{"incr", aDay, refunds, "INCRBY $key 100; EXPIRE $key 86400", "INCRBY $key $cost", "GET $key", number},
	{"expireat", aMonth, needsAnHour, "", "INCRBY $key 100; EXPIREAT $key $monthEnd", "GET $key", number},
	{"set-exat", aMonth, needsAnHour, "", "SET $key $total EXAT $monthEnd", "GET $key", number},
	{"setex", aDay, 0, "SETEX $key 86400 100", "SET $key $total KEEPTTL", "GET $key", number},
	{"increx", aDay, 0, "", "INCREX $key BYINT 100 EX 86400 ENX", "GET $key", number},
	{"mset", forever, 0, "", "MSET $key $total $key:2 $total", "GET $key; GET $key:2", number},
	{"append", aDay, grows, "SET $key $hundredBytes EX 86400", "APPEND $key $hundredBytes", "STRLEN $key", number},
	{"expire", aDay, once | lastDecides, "", "SET $key:1 1 EX 600; EXPIRE $key:1 86400", current, nil},
	{"getex", aDay, once | lastDecides, "", "SET $key:1 1 EX 600; GETEX $key:1 EX 86400", current, nil},
	{"persist", forever, once | lastDecides, "", "SET $key:1 1 EX 600; PERSIST $key:1", current, nil},
	{"rename", aMonth, 0, "CL.THROTTLE $key:1" + month + "100", "RENAME $key:$calls $key:$next", current, nil},
	{"copy", aMonth, grows, "CL.THROTTLE $key:1" + month + "100", "COPY $key:$calls $key:$next", current, nil},
	{"restore", aDay, grows, "", "RESTORE $key:$next 86400000 $dump", current, nil},

	{"multi", aMonth, lastDecides, "", "MULTI; CL.THROTTLE" + witness + "; CL.THROTTLE $key" + month + "100; EXEC", probeMonth, taken},
	{"multi-incr", aMonth, lastDecides | needsAnHour, "", "MULTI; SET $witness 1 EX 600; INCRBY $key 100; EXPIREAT $key $monthEnd; EXEC",
		"GET $key", number},
	{"script", aMonth, limits | refunds, "", "EVAL $throttle 1 $key $cost", probeMonth, taken},
	{"script-two", aMonth, 0, "", "EVAL $shortThenLong 2 $witness $key", probeMonth, taken},
	{"script-pcall", aMonth, 0, "", "EVAL $ignoreErrors 2 $witness $key", probeMonth, taken},
	{"script-incr", aDay, 0, "", "EVAL $count 1 $key 86400", "GET $key", number},
}

// shortCalls never get OOM. The last has a long limit, but only as a shadow.
var shortCalls = []string{
	"CL.THROTTLE $key 4 5 3600 5",
	"CL.CHECK $key signin 5",
	"CL.CHECK $key signin 6",
	"CL.THROTTLE $key WINDOW 5 3600",
	"CL.THROTTLE $key SLIDING 5 3600",
	"CL.THROTTLE $key LOG 50 900 50",
	"CL.TAKE $key 4 5 3600 9",
	"CL.DEBIT $key 4 5 3600 5",
	"CL.SCHEDULE $key 4 5 3600 5 0",
	"CL.MTHROTTLE $key 4 5 3600 5 $key:2 WINDOW 5 3600 1",
	"SET $key 0 NX EX 3600",
	"INCREX $key EX 900 ENX",
	"MULTI; INCR $key; EXPIRE $key 900; EXEC",
	"EVAL $count 1 $key 900",
	"CL.CHECK $key trial 1",
}

// number returns 0 for a null.
func number(r respclient.Reply) int {
	n, _ := strconv.Atoi(r.Text)
	return n
}

func field(r respclient.Reply, name string) respclient.Reply {
	value, _ := r.Field(name)
	return value
}

func taken(probe respclient.Reply) int { return number(probe.Elements[1]) - number(probe.Elements[2]) }

func held(inspection respclient.Reply) int {
	return cost * (mostCalls - number(field(inspection, "remaining")))
}

func policyIn(usage respclient.Reply) respclient.Reply { return field(usage, "policies").Elements[0] }

// used returns the usage of a policy's last limit, or -1 if another limit contradicts it. A short
// limit may have lost its usage, but a caller without usage has never been charged.
func used(usage respclient.Reply) int {
	all := field(policyIn(usage), "limits").Elements
	tokens := number(field(all[len(all)-1], "used"))
	first, isShort := number(field(all[0], "used")), field(all[0], "name").Text == "minute"
	if mayDiffer := isShort && tokens > 0; first != tokens && !mayDiffer {
		return -1
	}
	return tokens
}

func assigned(usage respclient.Reply) int {
	return number(field(field(policyIn(usage), "limits").Elements[0], "limit"))
}

func blocked(usage respclient.Reply) int { return cost * number(field(usage, "blocked")) }

const hourMillis = 3_600_000

// banned ignores a ban that a full server has cut to an hour, since that one may be evicted.
func banned(usage respclient.Reply) int {
	if number(field(policyIn(usage), "ban_ends_in_ms")) > hourMillis {
		return cost
	}
	return 0
}
