package main

import (
	"time"

	"github.com/redis/go-redis/v9"
)

// countScript is the fixed window that applications write for themselves.
var countScript = redis.NewScript(`
local calls = redis.call('INCR', KEYS[1])
if calls == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
return calls`)

func incrExpireLimit(count int, period time.Duration) hit {
	return func(key string) (bool, error) {
		calls, err := countScript.Run(ctx, client, []string{key}, period.Seconds()).Int()
		return calls <= count, err
	}
}

// incrExpireAPI counts without a script, in a transaction and in a pipeline. Only the first call
// may set the expiry.
func incrExpireAPI() {
	for key, batch := range map[string]redis.Pipeliner{"transaction": client.TxPipeline(), "pipeline": client.Pipeline()} {
		for call := int64(1); call <= 3; call++ {
			calls, began := batch.Incr(ctx, key), batch.ExpireNX(ctx, key, time.Duration(call)*long)
			must(batch.Exec(ctx))
			want(calls.Val(), call)
			want(began.Val(), call == 1)
		}
		want(must(client.Decr(ctx, key).Result()), 2)
		want(must(client.Get(ctx, key).Result()), "2")
		wantLeft(must(client.PTTL(ctx, key).Result()), long)
		want(must(client.Del(ctx, key).Result()), 1)
		want(client.Get(ctx, key).Err(), error(redis.Nil))
	}
}
