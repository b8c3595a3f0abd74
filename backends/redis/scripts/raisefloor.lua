-- Raises the slot's GC watermark, and drops tombstones up to it. A late write below the watermark is
-- refused, like a write below the slot's high water. ARGV: …, T:S, C of the watermark, 1 if only the
-- high water rises, keys.
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
local call, match, limit = redis.call, string.match, ARGV[4] + 0
-- Returns a negative number if a version is below the new watermark, and 0 if it is equal.
local function order(term, counter)
  if term == fence_term then return counter - limit end
  local t, s = numbers(term)
  return below(t, s, 0, fence_term .. ':0') and -1 or 1
end
if order(match(watermark, '^(.*):(%d+)$')) < 0 then
  local fields = {slot, fence_term .. '|' .. (high + 0 < limit and ARGV[4] or high),
                  'g' .. slot, fence_term .. ':' .. ARGV[4]}
  call('HDEL', KEYS[1], '-')  -- first: it changes nothing, and needs no memory
  call('HSET', KEYS[1], unpack(fields, 1, ARGV[5] == '0' and 4 or 2))
end
local names, size = {unpack(ARGV, 6)}, 0
for i = 1, #names do names[i] = '~q:m:' .. names[i] end
local metas = names[1] and call('MGET', unpack(names)) or names
for i = 1, #names do
  local term, counter, lock = match(metas[i] or '', '^a(%d+:%d+):(%d+)|%-|%d+|(L?)')
  if lock == '' and order(term, counter) <= 0 then size, names[size + 1] = size + 1, names[i] end
end
return {'OK', string.format('%d', size > 0 and call('DEL', unpack(names, 1, size)) or 0)}
