local burst, gap, cost = tonumber(ARGV[1]), tonumber(ARGV[3]) / tonumber(ARGV[2]), tonumber(ARGV[4])
local clock = redis.call('TIME')
local now = (clock[1] - 1700000000) + clock[2] / 1e6
local due = math.max(tonumber(redis.call('GET', KEYS[1]) or now), now) + gap * cost
local room = now - (due - gap * burst)
if room < 0 then
  return {0, 0, tostring(-room), tostring(due - now)}
end
redis.call('SET', KEYS[1], due, 'EX', math.ceil(due - now))
return {cost, room / gap, tostring(-1), tostring(due - now)}
