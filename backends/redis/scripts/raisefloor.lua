-- Raises the slot's GC watermark. A late write below it is refused, like a write below the
-- slot's highest counter. ARGV: …, T:S, C of the watermark.
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
local t, s, c = numbers(watermark)
local raised = fence_term .. ':' .. ARGV[4]
if below(t, s, c, raised) then
  local highest = tonumber(high) < tonumber(ARGV[4]) and ARGV[4] or high
  redis.call('HDEL', KEYS[1], 'g' .. slot)  -- first: it needs no memory
  redis.call('HSET', KEYS[1], 'g' .. slot, raised, slot, fence_term .. '|' .. highest)
end
return {'OK'}
