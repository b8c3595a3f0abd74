-- Writes a batch of locks and of strings that end a lock, each as if it had come alone by delta or
-- full. KEYS: fence. ARGV: incarnation, T:S; per write its slot, its key, C, and then for a lock
-- the base, "expiry|mark" and '', or for a string '', "s|expiry|reply" and the value.
--
-- C rises from write to write, no key comes twice, and a lock's version is above its base.
local term, count = ARGV[2], (#ARGV - 2) / 6
local find, sub = string.find, string.sub
local slots, names = {}, {}
for i = 1, count do slots[i], names[i] = ARGV[i * 6 - 3], '~q:m:' .. ARGV[i * 6 - 2] end
local fence = redis.call('HMGET', KEYS[1], 'i', unpack(slots))
if fence[1] ~= ARGV[1] then return {'NOFENCE'} end
local metas = redis.call('MGET', unpack(names))

-- `answers` gets the refusals. `kinds` gets the type of each key that is to be locked.
local installed, answers, is_highest, kinds, present, absent = term .. '|', {}, {}, {}, {}, {}
for i = 1, count do
  local held, meta, counter, base = fence[i + 1] or '0:0|0', metas[i], ARGV[i * 6 - 1], ARGV[i * 6]
  if find(held, installed, 1, true) ~= 1 then
    answers[i] = {'STALE', string.match(held, '^[^|]*')}
  else
    local high = sub(held, #installed + 1)
    is_highest[i] = tonumber(counter) > tonumber(high)
    if not is_highest[i] then answers[i] = refusal(term, counter, meta, high) end
  end
  if base ~= '' and not answers[i] then
    local current = meta and sub(meta, 2, find(meta, '|', 2, true) - 1) or '0:0:0'
    if current == base then
      kinds[i] = meta and sub(meta, #base + 3, #base + 3) or '-'
      local keys = kinds[i] == '-' and absent or present
      keys[#keys + 1] = ARGV[i * 6 - 2]
    else
      answers[i] = {'NEED', current}
    end
  end
end
local function existing(keys) return keys[1] and redis.call('EXISTS', unpack(keys)) or 0 end
if existing(present) ~= #present or existing(absent) ~= 0 then
  for i, kind in pairs(kinds) do
    if (kind ~= '-') ~= (existing({ARGV[i * 6 - 2]}) == 1) then answers[i] = {'TORN', ARGV[i * 6]} end
  end
end

-- The writes of unlocked keys go first, because a full server refuses only a script's first write.
local unlocked, locked, groups, version = {}, {}, {}, 'a' .. term .. ':'
for i = 1, count do
  if not answers[i] then
    local group = find(metas[i] or '', '^[^|]*|.|%d+|L') and locked or unlocked
    local size, meta = #group, nil
    if kinds[i] then
      local rest = ARGV[i * 6 + 1]
      if kinds[i] == '-' then rest = '0' .. string.match(rest, '|.*') end
      meta = version .. ARGV[i * 6 - 1] .. '|' .. kinds[i] .. '|' .. rest
      answers[i] = {'OK', meta}
    else
      meta = version .. ARGV[i * 6 - 1] .. '|' .. ARGV[i * 6 + 1]
      group[size + 1], group[size + 2], size = ARGV[i * 6 - 2], ARGV[i * 6 + 2], size + 2
    end
    group[size + 1], group[size + 2], groups[i] = names[i], meta, group
  end
end
if unlocked[1] then unlocked.err = redis.pcall('MSET', unpack(unlocked)).err end
if locked[1] then
  redis.pcall('HDEL', KEYS[1], '-')  -- changes nothing, and needs no memory
  locked.err = redis.pcall('MSET', unpack(locked)).err
end

local raised, ok = {}, {'OK'}
for i = 1, count do
  local group = groups[i]
  if group and group.err then
    answers[i] = {'ERR', group.err}
  elseif group then
    if kinds[i] then
      redis.call('SADD', '~q:l:' .. slots[i], ARGV[i * 6 - 2])
    else
      if group == locked then redis.call('SREM', '~q:l:' .. slots[i], ARGV[i * 6 - 2]) end
      answers[i] = ok
    end
    if is_highest[i] then
      local size = #raised
      raised[size + 1], raised[size + 2] = slots[i], installed .. ARGV[i * 6 - 1]
    end
  end
end
if raised[1] then redis.call('HSET', KEYS[1], unpack(raised)) end
return answers
