-- Writes a batch of locks and of strings that end a lock, each as if it had come alone by delta or
-- full. KEYS: fence. ARGV: incarnation, T:S; per write its slot, its key, C, and then for a lock
-- the base, "expiry|mark" and '', or for a string '', "s|expiry|reply" and the value.
--
-- C rises from write to write, no key comes twice, and a lock's version is above its base.
local ARGV, call, find, sub = ARGV, redis.call, string.find, string.sub
local term, count = ARGV[2], (#ARGV - 2) / 6
local slots, names = {}, {}
for i = 1, count do slots[i], names[i] = ARGV[i * 6 - 3], '~q:m:' .. ARGV[i * 6 - 2] end
local fence = call('HMGET', KEYS[1], 'i', unpack(slots))
if fence[1] ~= ARGV[1] then return {'NOFENCE'} end
local metas = call('MGET', unpack(names))

-- The checks. `kinds` gets the type of each key that is to be locked. Within a term, no version is
-- above the slot's highest counter.
local installed, from, first = term .. '|', #term + 2, ARGV[5] + 0
local answers, is_below_high, kinds, present, absent = {}, {}, {}, {}, {}
for i = 1, count do
  local held, meta, base, answer = fence[i + 1] or '0:0|0', metas[i], ARGV[i * 6], nil
  if find(held, installed, 1, true) ~= 1 then
    answer = {'STALE', string.match(held, '^[^|]*')}
  elseif sub(held, from) + 0 >= first then
    local counter, high = ARGV[i * 6 - 1], sub(held, from)
    answer, is_below_high[i] = refusal(term, counter, meta, high), counter + 0 <= high + 0
  end
  if answer then
    answers[i] = answer
  elseif base ~= '' then
    local current, kind = string.match(meta or 'a0:0:0|-', '^a([^|]*)|(.)')
    if current == base then
      local keys = kind == '-' and absent or present
      kinds[i], keys[#keys + 1] = kind, ARGV[i * 6 - 2]
    else
      answers[i] = {'NEED', current}
    end
  end
end
local function existing(keys) return keys[1] and call('EXISTS', unpack(keys)) or 0 end
if existing(present) ~= #present or existing(absent) ~= 0 then
  for i, kind in pairs(kinds) do
    if (kind ~= '-') ~= (existing({ARGV[i * 6 - 2]}) == 1) then answers[i] = {'TORN', ARGV[i * 6]} end
  end
end

-- The writes. Those of unlocked keys go first: a full server refuses only a script's first write.
local unlocked, locked, groups, version = {}, {}, {}, 'a' .. term .. ':'
for i = 1, count do
  if not answers[i] then
    local at, kind = i * 6, kinds[i]
    local group = metas[i] and find(metas[i], '^[^|]*|.|%d+|L') and locked or unlocked
    local size, rest = #group, ARGV[at + 1]
    if kind then
      if kind == '-' then rest = '0' .. string.match(rest, '|.*') end
      local meta = version .. ARGV[at - 1] .. '|' .. kind .. '|' .. rest
      group[size + 1], group[size + 2], answers[i] = names[i], meta, {'OK', meta}
    else
      group[size + 1], group[size + 2] = ARGV[at - 2], ARGV[at + 2]
      group[size + 3], group[size + 4] = names[i], version .. ARGV[at - 1] .. '|' .. rest
    end
    groups[i] = group
  end
end
if unlocked[1] then unlocked.err = redis.pcall('MSET', unpack(unlocked)).err end
if locked[1] then
  redis.pcall('HDEL', KEYS[1], '-')  -- changes nothing, and needs no memory
  locked.err = redis.pcall('MSET', unpack(locked)).err
end

-- The names of the locked keys, and the slots' highest counters.
local raised, size = {}, 0
for i = 1, count do
  local group = groups[i]
  if group and group.err then
    answers[i] = {'ERR', group.err}
  elseif group then
    if kinds[i] or group == locked then
      call(kinds[i] and 'SADD' or 'SREM', '~q:l:' .. slots[i], ARGV[i * 6 - 2])
    end
    if not is_below_high[i] then
      raised[size + 1], raised[size + 2], size = slots[i], installed .. ARGV[i * 6 - 1], size + 2
    end
  end
end
if size > 0 then call('HSET', KEYS[1], unpack(raised)) end
if not next(answers) then return 'OK' end
for i = 1, count do answers[i] = answers[i] or {'OK'} end
return answers
