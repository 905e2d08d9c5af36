-- The rule of LOG on a sorted set, as a careful user writes it: the store's clock, short members,
-- and a refused call adds nothing. Scores are microseconds.
--
-- KEYS[1]: the limited key. ARGV: count (1 or more), period in seconds. A call takes one token.
-- Reply: limited, limit, remaining, retry_after and reset_after in whole seconds, rounded up.
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local count, period = tonumber(ARGV[1]), ARGV[2] * 1000000

redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - period)
local used = redis.call('ZCARD', KEYS[1])
if used < count then
  -- Calls in the same microsecond differ in what was used before them.
  redis.call('ZADD', KEYS[1], now, struct.pack('dH', now, used))
  redis.call('EXPIRE', KEYS[1], ARGV[2])
  return {0, count, count - used - 1, -1, period / 1000000}
end
local oldest = struct.unpack('d', redis.call('ZRANGE', KEYS[1], used - count, used - count)[1])
return {1, count, 0, math.ceil((oldest + period - now) / 1000000), math.ceil(redis.call('PTTL', KEYS[1]) / 1000)}
