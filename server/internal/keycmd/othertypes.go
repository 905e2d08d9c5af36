package keycmd

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/server/internal/argv"
)

// otherTypes has the commands of the types from which limiters are built on Redis, and what takes
// their place here.
var otherTypes = []struct {
	advice   string
	commands []string
}{
	{"cellserver has no hashes: for a token bucket use CL.THROTTLE", strings.Fields(`
		hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset hpersist
		hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals`)},
	{"cellserver has no sorted sets: for a sliding log use CL.THROTTLE with LOG, for calls in flight CL.ACQUIRE", strings.Fields(`
		bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore
		zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank
		zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore`)},
	{"cellserver has no lists: for a sliding log use CL.THROTTLE with LOG, for a queue CL.SCHEDULE", strings.Fields(`
		blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim rpop
		rpoplpush rpush rpushx sort sort_ro`)},
	{"cellserver has no sets: for calls in flight use CL.ACQUIRE", strings.Fields(`
		sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove spop srandmember srem sscan
		sunion sunionstore`)},
}

// WithAdvice adds to the error for an unknown command what to use instead, if Redis has a command of
// that name on hashes, sorted sets, lists or sets. The error begins as before, for programs that
// match on it.
func WithAdvice(unknown string, name []byte) string {
	if advice := Advice(name); advice != "" {
		return strings.TrimSuffix(unknown, " ") + " - " + advice
	}
	return unknown
}

// Advice returns what WithAdvice adds, or "".
func Advice(name []byte) string {
	for _, t := range otherTypes {
		if slices.ContainsFunc(t.commands, func(command string) bool { return argv.Is(name, command) }) {
			return t.advice
		}
	}
	return ""
}
