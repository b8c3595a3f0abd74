-- Stores chosen states under their own versions. ARGV: …, and per key its slot, T:S, its name, its
-- meta and its state.
local function copy(its_slot, term, key, meta, state)
  local held = redis.call('HMGET', KEYS[1], its_slot, 'g' .. its_slot)
  local its_term, its_high = string.match(held[1] or '0:0|0', '^([^|]*)|(.*)')
  if its_term ~= term then return false end
  local name = '~q:m:' .. key
  local version, version_term, counter, kind = string.match(meta, '^a((%d+:%d+):(%d+))|(.)')
  local before = redis.call('GET', name)
  -- A blank key counts as deleted at the watermark, so a late copy cannot bring a deleted key back.
  local current = before and string.match(before, '^a([%d:]+)|') or held[2] or '0:0:0'
  if before and current == version then return true end
  local t, s, c = numbers(current)
  if not below(t, s, c, version) then return false end
  -- Each first write needs memory, because a full server refuses only a script's first write.
  if kind == 's' then
    redis.call('MSET', key, state, name, meta)
  elseif kind == '-' then
    redis.call('SET', name, meta)
    redis.call('UNLINK', key)
  elseif redis.pcall('RESTORE', key, '0', state, 'REPLACE').err then
    return false
  else
    redis.call('SET', name, meta)
  end
  if version_term == term and tonumber(counter) > tonumber(its_high) then
    redis.call('HSET', KEYS[1], its_slot, term .. '|' .. counter)
  end
  return true
end
local reply = {'OK'}
for i = 3, #ARGV, 5 do reply[#reply + 1] = copy(unpack(ARGV, i, i + 4)) and '1' or '0' end
return reply
