package keycmd

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/server/argv"
)

// otherTypes has the commands of the types from which limiters are built on Redis, and what takes
// their place here.
var otherTypes = []struct {
	advice        string
	writes, reads []string
}{
	{"cellserver has no hashes: for a token bucket use CL.THROTTLE",
		strings.Fields("hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx"),
		strings.Fields("hexists hexpiretime hget hgetall hkeys hlen hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals")},
	{"cellserver has no sorted sets: for a sliding log use CL.THROTTLE with LOG, for calls in flight CL.ACQUIRE",
		strings.Fields(`bzmpop bzpopmax bzpopmin zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem
			zremrangebylex zremrangebyrank zremrangebyscore zunionstore`),
		strings.Fields(`zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank
			zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion`)},
	{"cellserver has no lists: for a sliding log use CL.THROTTLE with LOG, for a queue CL.SCHEDULE",
		strings.Fields("blmove blmpop blpop brpop brpoplpush linsert lmove lmpop lpop lpush lpushx lrem lset ltrim rpop rpoplpush rpush rpushx sort"),
		strings.Fields("lindex llen lpos lrange sort_ro")},
	{"cellserver has no sets: for calls in flight use CL.ACQUIRE",
		strings.Fields("sadd sdiffstore sinterstore smove spop srem sunionstore"),
		strings.Fields("scard sdiff sinter sintercard sismember smembers smismember srandmember sscan sunion")},
}

// MissingWrites returns the commands of Redis 8 that cellserver lacks, and that change keys or run a
// function.
func MissingWrites() []string {
	names := strings.Fields(`
		ardel ardelrange arinsert armset arring arseek arset
		bitfield bitop delex msetex setbit
		fcall fcall_ro
		geoadd georadius georadiusbymember geosearchstore
		pfadd pfmerge
		xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xnack xreadgroup xsetid xtrim`)
	for _, t := range otherTypes {
		names = append(names, t.writes...)
	}
	return names
}

// MissingReads returns the commands of Redis 8 that cellserver lacks, and with which a limiter may read a
// key. PFCOUNT is not among them, because monitors try it on every string to find out what that is.
func MissingReads() []string {
	names := strings.Fields(`
		bitcount bitfield_ro bitpos getbit
		xlen xrange xread xrevrange`)
	for _, t := range otherTypes {
		names = append(names, t.reads...)
	}
	return names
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
	isNamed := func(command string) bool { return argv.Is(name, command) }
	for _, t := range otherTypes {
		if slices.ContainsFunc(t.writes, isNamed) || slices.ContainsFunc(t.reads, isNamed) {
			return t.advice
		}
	}
	return ""
}
