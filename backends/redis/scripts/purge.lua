-- Drops the slot's GC watermark and one key from a server that has left the slot. ARGV: …, T:S.
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
redis.call('HDEL', KEYS[1], 'g' .. slot)
if KEYS[3] then
  redis.call('UNLINK', KEYS[2], KEYS[3])
  redis.call('SREM', locks, KEYS[3])
end
return {'OK'}
