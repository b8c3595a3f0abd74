-- Returns the next piece of a value's dump, like part.lua. The first call makes the dump, and keeps
-- its pieces in the staging key; a copy with a higher number cancels them, as in stage.lua. The cursor
-- is the number of pieces that are left. KEYS: …, staging. ARGV: …, the wanted version, the cursor,
-- the size of a piece, T:S, the copy's number.
if fence_term ~= ARGV[6] then return {'STALE', fence_term} end
local meta = redis.call('GET', KEYS[2])
local current = meta and string.match(meta, '^a([%d:]+)|') or '0:0:0'
if not meta or current ~= ARGV[3] then return {'NEED', current} end
local copy = ARGV[6] .. ':' .. ARGV[7]
local begun = redis.call('HGET', KEYS[1], 'c' .. slot)
if ARGV[4] == '0' then
  local t, s, c = numbers(copy)
  if begun and below(t, s, c, begun) then return {'OLD', begun} end
  local dump, size = redis.pcall('DUMP', KEYS[3]), tonumber(ARGV[5])
  if type(dump) == 'table' then return {'ERR', dump.err} end
  if not dump then return {'TORN', current} end
  redis.call('UNLINK', KEYS[4])  -- first: it needs no memory, and what follows is not refused then
  redis.call('HSET', KEYS[1], 'c' .. slot, copy)
  for from = 1, #dump, size do redis.call('RPUSH', KEYS[4], string.sub(dump, from, from + size - 1)) end
elseif begun ~= copy or redis.call('LLEN', KEYS[4]) ~= tonumber(ARGV[4]) then
  return {'TORN', current}
end
local piece = redis.call('LPOP', KEYS[4])
local left = redis.call('LLEN', KEYS[4])
if left == 0 then redis.call('HDEL', KEYS[1], 'c' .. slot) end
return {'OK', string.format('%.0f', left), {piece}}
