-- Drops the slot's floor and one key from a server that has left the slot. ARGV: …, T:S.
if floor ~= ARGV[3] then return {'STALE', floor} end
redis.call('HDEL', KEYS[1], 'g' .. slot)
if KEYS[3] then
  redis.call('UNLINK', KEYS[2], KEYS[3])
  redis.call('SREM', locks, KEYS[3])
end
return {'OK'}
