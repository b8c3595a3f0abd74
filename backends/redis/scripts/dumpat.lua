-- Returns the key's state, for the repair of another replica. For a large value, returns instead the
-- number of its elements (of a string: its bytes) and its memory. The number is 0 if the value must
-- travel as pieces of its dump. ARGV: …, the wanted version, the limit of a value that has elements,
-- the limit of a dump (0: no limit).
local meta = redis.call('GET', KEYS[2])
if not meta then return {'NEED', '0:0:0'} end
local current, kind = string.match(meta, '^a([%d:]+)|(.)')
if current ~= ARGV[3] then return {'NEED', current} end
if kind == '-' then return {'OK', 'D', meta} end
local function exceeds(size, limit) return type(size) == 'number' and limit ~= '0' and size > tonumber(limit) end
local function in_parts(count, size)
  return {'OK', 'P', meta, string.format('%.0f', count), string.format('%.0f', size)}
end
if kind == 's' then
  local length = redis.pcall('STRLEN', KEYS[3])
  if exceeds(length, ARGV[4]) then return in_parts(length, length) end
  local value = redis.pcall('GET', KEYS[3])
  return type(value) == 'string' and {'OK', 'S', meta, value} or {'TORN', current}
end
local counts = {l = 'LLEN', e = 'SCARD', z = 'ZCARD', h = 'HLEN'}
local size = ARGV[4] ~= '0' and redis.call('MEMORY', 'USAGE', KEYS[3])
if counts[kind] and exceeds(size, ARGV[4]) then
  local count = redis.pcall(counts[kind], KEYS[3])
  if type(count) == 'number' then return in_parts(count, size) end
end
if exceeds(size, ARGV[5]) then return in_parts(0, size) end
local dump = redis.pcall('DUMP', KEYS[3])
if type(dump) == 'table' then return {'ERR', dump.err} end
if not dump then return {'TORN', current} end
-- MEMORY USAGE looks only at a few elements.
if exceeds(#dump, ARGV[5]) then return in_parts(0, #dump) end
return {'OK', 'R', meta, dump}
