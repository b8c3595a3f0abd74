-- Raises the slot's floor. A late write below the floor is refused, like a write below the slot's
-- highest counter. ARGV: …, T:S, C of the floor.
if floor ~= ARGV[3] then return {'STALE', floor} end
local t, s, c = numbers(forgotten)
local next_floor = floor .. ':' .. ARGV[4]
if below(t, s, c, next_floor) then
  local highest = tonumber(high) < tonumber(ARGV[4]) and ARGV[4] or high
  redis.call('HDEL', KEYS[1], 'g' .. slot)  -- first: it needs no memory
  redis.call('HSET', KEYS[1], 'g' .. slot, next_floor, slot, floor .. '|' .. highest)
end
return {'OK'}
