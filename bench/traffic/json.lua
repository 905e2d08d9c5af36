local rate, capacity, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local clock = redis.call('TIME')
local now = clock[1] + clock[2] / 1e6
local stored = redis.call('GET', KEYS[1])
local state = stored and cjson.decode(stored) or {tokens = capacity, time = now}
state.tokens = math.min(capacity, state.tokens + math.max(0, now - state.time) * rate)
state.time = now
local allowed = 0
if state.tokens >= cost then
  allowed, state.tokens = 1, state.tokens - cost
end
redis.call('SET', KEYS[1], cjson.encode(state), 'EX', math.ceil(capacity / rate))
return {allowed, state.tokens}
