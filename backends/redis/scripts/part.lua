-- Returns one part of a value that is too large for one reply: the next cursor ('0' at the end) and
-- the elements. A string's part is one element. The cursor 'D' means that the elements are too large,
-- and that the value must travel as pieces of its dump. ARGV: …, the wanted version, the cursor, the
-- number of elements (of a string: of bytes), the limit of their bytes (0: no limit).
local meta = redis.call('GET', KEYS[2])
if not meta then return {'NEED', '0:0:0'} end
local current, kind = string.match(meta, '^a([%d:]+)|(.)')
if current ~= ARGV[3] then return {'NEED', current} end
if redis.call('EXISTS', KEYS[3]) == 0 then return {'TORN', current} end
local ranges = {s = 'GETRANGE', l = 'LRANGE'}
local scans = {e = 'SSCAN', z = 'ZSCAN', h = 'HSCAN'}
local cursor, elements
if ranges[kind] then
  local to = tonumber(ARGV[4]) + tonumber(ARGV[5])
  elements = redis.pcall(ranges[kind], KEYS[3], ARGV[4], string.format('%.0f', to - 1))
  if type(elements) == 'string' then elements = {elements} end
  if elements.err then return {'ERR', elements.err} end
  if to >= redis.call(kind == 's' and 'STRLEN' or 'LLEN', KEYS[3]) then to = 0 end
  cursor = string.format('%.0f', to)
else
  local part = scans[kind] and redis.pcall(scans[kind], KEYS[3], ARGV[4], 'COUNT', ARGV[5])
  if not part then return {'TORN', current} end
  if part.err then return {'ERR', part.err} end
  cursor, elements = part[1], part[2]
end
local room = tonumber(ARGV[6])
for _, element in ipairs(elements) do room = room - #element end
if room < 0 and ARGV[6] ~= '0' then return {'OK', 'D', {}} end
return {'OK', cursor, elements}
