-- Writes a whole state. ARGV: …, T:S, C, form (D deleted, S string, R dump), the part of the meta
-- after the version (type, expiry and recorded reply), payload.
if ARGV[5] == 'D' then
  redis.call('UNLINK', KEYS[3])  -- first: a delete needs no memory
elseif ARGV[5] == 'S' then
  redis.call('SET', KEYS[3], ARGV[7])
else
  local restored = redis.pcall('RESTORE', KEYS[3], '0', ARGV[7], 'REPLACE')
  if restored.err then return {'ERR', restored.err} end
end
write_meta('a' .. version .. '|' .. ARGV[6])
return {'OK'}
