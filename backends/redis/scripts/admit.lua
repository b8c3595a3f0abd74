-- Makes this server an acceptor. KEYS: fence. ARGV: format, cluster, the expected incarnation (''
-- for none), the next incarnation, a flag to keep the data.
-- A server without FLUSHDB is emptied in steps. Meanwhile its fence has no incarnation, and 'w'
-- holds the cursor.
local fence = redis.call('HMGET', KEYS[1], 'v', 'c', 'i', 'w')
local cursor = fence[4]
if fence[1] then
  if fence[1] ~= ARGV[1] then return {'FOREIGN', 'its fence has format ' .. fence[1]} end
  if fence[2] ~= ARGV[2] then return {'FOREIGN', 'it belongs to cluster ' .. fence[2]} end
  if fence[3] == ARGV[4] then return {'DUP'} end
  if cursor and ARGV[5] == '1' then return {'FOREIGN', 'it is being emptied'} end
  if not cursor and fence[3] ~= ARGV[3] then return {'FOREIGN', 'its incarnation is ' .. fence[3]} end
elseif ARGV[3] ~= '' then
  return {'FOREIGN', 'it has no fence'}
elseif redis.call('DBSIZE') > redis.call('EXISTS', '~q:view', '~q:seq', '~q:fence') then
  return {'FOREIGN', 'its database is not empty'}
end
if ARGV[5] ~= '1' and (cursor or redis.pcall('FLUSHDB', 'ASYNC').err) then
  local part = redis.call('SCAN', cursor or '0', 'COUNT', 1000)
  redis.call('UNLINK', KEYS[1])  -- first: it needs no memory
  for _, name in ipairs(part[2]) do redis.call('UNLINK', name) end
  if part[1] ~= '0' then
    redis.call('HSET', KEYS[1], 'v', ARGV[1], 'c', ARGV[2], 'w', part[1])
    return {'MORE'}
  end
end
redis.call('HSET', KEYS[1], 'v', ARGV[1], 'c', ARGV[2], 'i', ARGV[4])
return {'OK'}
