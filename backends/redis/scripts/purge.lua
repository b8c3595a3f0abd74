-- Drops keys and their slots' GC watermarks from a server that has left these slots.
-- ARGV: …, and per key its slot, T:S and its name.
local purged = 0
for i = 3, #ARGV, 3 do
  local its_slot, term, key = unpack(ARGV, i, i + 2)
  if string.find(redis.call('HGET', KEYS[1], its_slot) or '0:0|', term .. '|', 1, true) == 1 then
    redis.call('HDEL', KEYS[1], 'g' .. its_slot)
    redis.call('UNLINK', '~q:m:' .. key, key)
    redis.call('SREM', '~q:l:' .. its_slot, key)
    purged = purged + 1
  end
end
return {'OK', tostring(purged)}
