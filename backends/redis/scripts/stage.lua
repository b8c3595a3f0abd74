-- Collects the parts of a value until adopt runs. A slot has one copy at a time: a higher number
-- cancels the previous copy. A call without elements only cancels. KEYS: fence, staging. ARGV: …,
-- T:S, the copy's number, type, the list elements or string bytes already staged, elements…
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
local copy = ARGV[3] .. ':' .. ARGV[4]
local begun = redis.call('HGET', KEYS[1], 'c' .. slot)
if begun ~= copy then
  local t, s, c = numbers(copy)
  if begun and below(t, s, c, begun) then return {'OLD', begun} end
  redis.call('UNLINK', KEYS[2])  -- first: it needs no memory
  redis.call('HSET', KEYS[1], 'c' .. slot, copy)
end
local adds = {s = 'APPEND', l = 'RPUSH', e = 'SADD', z = 'ZADD', h = 'HSET'}
local length = ({s = 'STRLEN', l = 'LLEN'})[ARGV[5]]
if length and redis.call(length, KEYS[2]) ~= tonumber(ARGV[6]) then return {'NEED', copy} end
for i = 7, #ARGV, 2 do
  -- A scan tells the member first, ZADD wants the score first.
  if ARGV[5] == 'z' then ARGV[i], ARGV[i + 1] = ARGV[i + 1], ARGV[i] end
end
for i = 7, #ARGV, 4000 do
  redis.call(adds[ARGV[5]], KEYS[2], unpack(ARGV, i, math.min(i + 3999, #ARGV)))
end
return {'OK'}
