-- The rule of SLIDING in plain Redis, as a careful user writes it: the store's clock, one packed
-- string a key, one read and at most one write. Times are milliseconds.
--
-- KEYS[1]: the limited key. ARGV: count (1 or more), period in seconds. A call takes one token.
-- Reply: limited, limit, remaining, retry_after and reset_after in whole seconds, rounded up.
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local count, period = tonumber(ARGV[1]), ARGV[2] * 1000
local window = math.floor(now / period)
local left = (window + 1) * period - now

local previous, current = 0, 0
local state = redis.call('GET', KEYS[1])
if state then
  local stored, before, taken = struct.unpack('I4I4I4', state)
  if stored == window then
    previous, current = before, taken
  elseif stored == window - 1 then
    previous = taken
  end
end

local used = math.ceil(previous * left / period) + current
if used < count then
  redis.call('SET', KEYS[1], struct.pack('I4I4I4', window, previous, current + 1), 'PX', left + period)
  return {0, count, count - used - 1, -1, math.ceil((left + period) / 1000)}
end
local wait
if current < count then
  wait = left - math.floor((count - 1 - current) * period / previous)
else
  wait = left + period - math.floor((count - 1) * period / current)
end
return {1, count, 0, math.ceil(wait / 1000), math.ceil((current > 0 and left + period or left) / 1000)}
