-- CL.CHECK in plain Redis, for a policy with a bucket and a monthly window: read the identity's plan, decide on
-- both limits, and charge both or neither. The limits are in the script, and the caller says when the month ends,
-- which spares Redis work that cellserver does.
--
-- KEYS: the plan, the bucket, the window. ARGV: quantity, the end of the month in Unix milliseconds.
-- Reply: as CL.CHECK's, without the texts.
local plans = {default = {3600000000, 1000, 10000}, pro = {1800000000, 2000, 50000}} -- µs a token, burst, count
local plan = plans[redis.call('GET', KEYS[1]) or 'default'] or plans.default
local interval, burst, count = plan[1], plan[2], plan[3]
local time = redis.call('TIME')
local now, quantity = time[1] * 1000000 + time[2], tonumber(ARGV[1])
local state = redis.call('MGET', KEYS[2], KEYS[3])
local tat, used = math.max(tonumber(state[1]) or now, now), tonumber(state[2]) or 0
local month_left = ARGV[2] - math.floor(now / 1000)

local wait = tat + interval * (quantity - burst) - now
local bucket_wait = wait > 0 and math.ceil(wait / 1000) or -1
local month_wait = used + quantity > count and month_left or -1
local retry_after = math.max(bucket_wait, month_wait)
if retry_after < 0 and quantity > 0 then
  tat, used = tat + interval * quantity, used + quantity
  redis.call('SET', KEYS[2], string.format('%.0f', tat), 'PX', math.ceil((tat - now) / 1000))
  redis.call('SET', KEYS[3], used, 'PXAT', ARGV[2])
end

local left = math.max(0, burst - math.ceil((tat - now) / interval))
local month_decides = month_wait > bucket_wait or retry_after < 0 and (count - used) / count < left / burst
return {retry_after < 0 and 0 or 1, month_decides and 1 or 0, retry_after, {
  {bucket_wait < 0 and 0 or 1, burst, left, bucket_wait, math.ceil((tat - now) / 1000)},
  {month_wait < 0 and 0 or 1, count, math.max(0, count - used), month_wait, month_left}}}
