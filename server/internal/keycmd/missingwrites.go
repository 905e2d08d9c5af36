package keycmd

import "strings"

// MissingWrites returns the commands of Redis 8 that cellserver lacks, and that change keys or run a
// function.
func MissingWrites() []string {
	return strings.Fields(`
		ardel ardelrange arinsert armset arring arseek arset
		bitfield bitop delex msetex setbit
		fcall fcall_ro
		geoadd georadius georadiusbymember geosearchstore
		hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx
		blmove blmpop blpop brpop brpoplpush linsert lmove lmpop lpop lpush lpushx lrem lset ltrim rpop rpoplpush rpush rpushx sort
		pfadd pfmerge
		sadd sdiffstore sinterstore smove spop srem sunionstore
		xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xnack xreadgroup xsetid xtrim
		bzmpop bzpopmax bzpopmin zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem zremrangebylex
		zremrangebyrank zremrangebyscore zunionstore`)
}
