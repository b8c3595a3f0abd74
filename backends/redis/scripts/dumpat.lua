-- Returns the key's state, for the repair of another replica. For a collection above the limit,
-- returns its number of elements and its memory instead.
-- ARGV: …, the wanted version, the memory limit (0: none).
local meta = redis.call('GET', KEYS[2])
if not meta then return {'NEED', '0:0:0'} end
local current, kind = string.match(meta, '^a([%d:]+)|(.)')
if current ~= ARGV[3] then return {'NEED', current} end
if kind == '-' then return {'OK', 'D', meta} end
local counts = {l = 'LLEN', e = 'SCARD', z = 'ZCARD', h = 'HLEN'}
if ARGV[4] ~= '0' and counts[kind] then
  local size = redis.call('MEMORY', 'USAGE', KEYS[3])
  local count = redis.pcall(counts[kind], KEYS[3])
  if size and size > tonumber(ARGV[4]) and type(count) == 'number' then
    return {'OK', 'P', meta, string.format('%.0f', count), string.format('%.0f', size)}
  end
end
local state
if kind == 's' then
  state = redis.pcall('GET', KEYS[3])
else
  state = redis.pcall('DUMP', KEYS[3])
  if type(state) == 'table' then return {'ERR', state.err} end
end
if type(state) ~= 'string' then return {'TORN', current} end
return {'OK', kind == 's' and 'S' or 'R', meta, state}
