-- Makes the staged value the key's value, if it is complete. KEYS: …, staging. ARGV: …, T:S, C, the
-- copy's number, the number of elements, the part of the meta after the version, and a flag that the
-- staged value is a list of the pieces of a dump.
if redis.call('HGET', KEYS[1], 'c' .. slot) ~= term .. ':' .. ARGV[5] then return {'TORN', current} end
local counts = {s = 'STRLEN', l = 'LLEN', e = 'SCARD', z = 'ZCARD', h = 'HLEN'}
local is_dump = ARGV[8] == '1'
local count = redis.call(counts[is_dump and 'l' or string.sub(ARGV[7], 1, 1)], KEYS[4])
if count == 0 or count ~= tonumber(ARGV[6]) then return {'TORN', current} end
-- UNLINK comes first: it needs no memory, and what follows is not refused then.
if is_dump then
  local dump = table.concat(redis.call('LRANGE', KEYS[4], '0', '-1'))
  redis.call('UNLINK', KEYS[4])
  local restored = redis.pcall('RESTORE', KEYS[3], '0', dump, 'REPLACE')
  if restored.err then return {'ERR', restored.err} end
else
  redis.call('UNLINK', KEYS[3])
  redis.call('RENAME', KEYS[4], KEYS[3])
end
write_meta('a' .. version .. '|' .. ARGV[7])
redis.call('HDEL', KEYS[1], 'c' .. slot)
return {'OK'}
