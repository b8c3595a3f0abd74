-- The fast path of locking. A batch holds either locks or strings that end a lock, and no key
-- twice. A lock keeps the key's value. In place of a value it brings its base, as "aT:S:C|type".
local lock_pattern = '^[^|]*|.|%d+|L'
local are_locks = find(ARGV[8 + count * 3], lock_pattern)
-- Returns the meta keys and the new metas, or nil unless every key has its base and is whole.
local function checked_locks()
  local metas, present, absent = {}, {}, {}
  for i = 1, count do metas[i] = ARGV[3 + count * 3 + i * 4] end
  local held = call('MGET', unpack(metas))
  for i = 1, count do
    local at = count * 3 + i * 4
    if find(held[i] or 'a0:0:0|-', ARGV[at + 2], 1, true) ~= 1 then return nil end
    local keys = sub(ARGV[at + 2], -1) == '-' and absent or present
    keys[#keys + 1], metas[i * 2 - 1], metas[i * 2] = ARGV[at + 1], ARGV[at + 3], ARGV[at + 4]
  end
  if present[1] and call('EXISTS', unpack(present)) ~= #present then return nil end
  if absent[1] and call('EXISTS', unpack(absent)) ~= 0 then return nil end
  return metas
end
local name_command = are_locks and 'SADD' or 'SREM'
if all_new then
  local stored
  if are_locks then
    local metas = checked_locks()
    stored = metas and redis.pcall('MSET', unpack(metas))
  else
    stored = redis.pcall('MSET', unpack(ARGV, 5 + count * 3, 4 + count * 7))
  end
  if stored and not stored.err then
    call('HSET', KEYS[1], unpack(ARGV, 5 + count, 4 + count * 3))
    for i = 1, count do call(name_command, '~q:l:' .. ARGV[4 + i], ARGV[1 + count * 3 + i * 4]) end
    return 'OK'
  end
end
