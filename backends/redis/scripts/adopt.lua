-- Makes the staged collection the key's value, if it is complete. KEYS: …, staging. ARGV: …, T:S,
-- C, the copy's number, the number of elements, the part of the meta after the version.
if redis.call('HGET', KEYS[1], 'c' .. slot) ~= term .. ':' .. ARGV[5] then return {'TORN', current} end
local counts = {l = 'LLEN', e = 'SCARD', z = 'ZCARD', h = 'HLEN'}
local count = redis.call(counts[string.sub(ARGV[7], 1, 1)], KEYS[4])
if count == 0 or count ~= tonumber(ARGV[6]) then return {'TORN', current} end
redis.call('UNLINK', KEYS[3])  -- first: it needs no memory, and what follows is not refused then
redis.call('RENAME', KEYS[4], KEYS[3])
write_meta('a' .. version .. '|' .. ARGV[7])
redis.call('HDEL', KEYS[1], 'c' .. slot)
return {'OK'}
