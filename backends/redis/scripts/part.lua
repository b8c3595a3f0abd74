-- Returns one part of a value that is too large for one reply: the next cursor ('0' at the end) and
-- the elements. ARGV: …, the wanted version, the cursor, the number of elements.
local meta = redis.call('GET', KEYS[2])
if not meta then return {'NEED', '0:0:0'} end
local current, kind = string.match(meta, '^a([%d:]+)|(.)')
if current ~= ARGV[3] then return {'NEED', current} end
if redis.call('EXISTS', KEYS[3]) == 0 then return {'TORN', current} end
if kind == 'l' then
  local from = tonumber(ARGV[4])
  local last = string.format('%.0f', from + tonumber(ARGV[5]) - 1)
  local elements = redis.pcall('LRANGE', KEYS[3], ARGV[4], last)
  if elements.err then return {'ERR', elements.err} end
  from = from + #elements
  if from >= redis.call('LLEN', KEYS[3]) then from = 0 end
  return {'OK', string.format('%.0f', from), elements}
end
local scans = {e = 'SSCAN', z = 'ZSCAN', h = 'HSCAN'}
local part = scans[kind] and redis.pcall(scans[kind], KEYS[3], ARGV[4], 'COUNT', ARGV[5])
if not part then return {'TORN', current} end
if part.err then return {'ERR', part.err} end
return {'OK', part[1], part[2]}
