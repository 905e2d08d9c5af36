-- The rule of CL.ACQUIRE on a sorted set, as a careful user writes it: members are holders, scores
-- are deadlines in milliseconds, and the key expires with the last of them.
--
-- KEYS[1]: the limited key. ARGV: limit (1 or more), ttl_ms, id.
-- Reply: refused, limit, in_flight, retry_after_ms.
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local limit, deadline = tonumber(ARGV[1]), now + ARGV[2]

redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now)
local held = redis.call('ZCARD', KEYS[1])
if held < limit or redis.call('ZSCORE', KEYS[1], ARGV[3]) then
  local added = redis.call('ZADD', KEYS[1], deadline, ARGV[3])
  redis.call('PEXPIREAT', KEYS[1], deadline, held == 0 and 'NX' or 'GT')
  return {0, limit, held + added, -1}
end
local first = redis.call('ZRANGE', KEYS[1], held - limit, held - limit, 'WITHSCORES')
return {1, limit, held, first[2] - now}
