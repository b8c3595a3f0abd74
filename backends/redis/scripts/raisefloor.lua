-- Raises the slot's GC watermark, and drops tombstones up to it. A late write below the watermark is
-- refused, like a write below the slot's high water. ARGV: …, T:S, C of the watermark, 1 if only the
-- high water rises, keys.
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
local raised = fence_term .. ':' .. ARGV[4]
local t, s, c = numbers(watermark)
if below(t, s, c, raised) then
  local highest = tonumber(high) < tonumber(ARGV[4]) and ARGV[4] or high
  redis.call('HDEL', KEYS[1], '-')  -- first: it changes nothing, and needs no memory
  redis.call('HSET', KEYS[1], slot, fence_term .. '|' .. highest)
  if ARGV[5] == '0' then redis.call('HSET', KEYS[1], 'g' .. slot, raised) end
end
t, s, c = numbers(raised)
local dropped = {}
for i = 6, #ARGV do
  local name = '~q:m:' .. ARGV[i]
  local meta = redis.call('GET', name)
  local version = meta and string.match(meta, '^a([%d:]+)|%-')
  if version and not is_locked(meta) and not below(t, s, c, version) then dropped[#dropped + 1] = name end
end
return {'OK', tostring(dropped[1] and redis.call('DEL', unpack(dropped)) or 0)}
