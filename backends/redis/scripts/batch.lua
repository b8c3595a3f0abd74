-- Writes a batch of different keys, each as if it had come alone. The strings come first.
--
-- A write is: the meta's key, the new meta, the key, an operand, and further words. Its shape is two
-- bytes: its kind (Writes::Kind), and the number of its further words. The operand is a string's
-- value, or the base as "aT:S:C|". The further words are a command without its key. The new meta of
-- a delta is a format, with "%s" for the type. That of a command ends with ":%d".
--
-- Returns per write 1, its new meta, or its refusal. If it has checked each write, the generation
-- comes first.
local try, format, match, type, unpack = redis.pcall, string.format, string.match, type, unpack
local STRING, CONFIRM, DELETE, LOCK, NOTHING, FIELD, REMOVE = string.byte('SCDLEFR', 1, 7)
local shape, count, first = {string.byte(shapes, 1, -1)}, #shapes / 2, 1
-- Filling a table of the right size costs a third of growing one.
local function table_of(size) return {unpack(ARGV, 1, size)} end
local answers, slots, fence = table_of(count), nil, nil
local function read_slots()
  slots = {}
  for slot in string.gmatch(ARGV[5], '%d+') do slots[#slots + 1] = slot end
end
if not is_current then
  read_slots()
  fence = call('HMGET', KEYS[1], 'i', 'n', unpack(slots))
  if fence[1] ~= ARGV[1] then return {'NOFENCE'} end
elseif strings > 0 and not try('MSET', unpack(ARGV, from, from + 4 * strings - 1)).err then
  first, from = strings + 1, from + 4 * strings
  for i = 1, strings do answers[i] = 1 end
end

-- All checks come before the first write.
local starts, types, keys = table_of(count), table_of(count), table_of(2 * count)
for i = first, count do
  starts[i], keys[i] = from, ARGV[from]
  from = from + 4 + shape[2 * i]
end
local metas, skipped = call('MGET', unpack(keys, first, count)), first - 1
local function version_of(meta) return meta and match(meta, '^a([%d:]+)|') or '0:0:0' end
-- `keys` collects the keys that must exist from its beginning, and the others from its end.
local present, absent = 0, 2 * count + 1
-- The writes that need no memory, those that change the slot's locked names, and the high waters.
local free, names, highs = {}, {}, {}
for i = first, count do
  local at, kind, meta, refused = starts[i], shape[2 * i - 1], metas[i - skipped], nil
  if fence then
    local term, counter = match(ARGV[at + 1], '^a(%d+:%d+):(%d+)')
    local fence_term, high = match(fence[i + 2] or '0:0|0', '^([^|]*)|(.*)')
    refused = fence_term ~= term and {'STALE', fence_term} or refusal(term, counter, meta, high)
    if not refused and counter + 0 > high + 0 then highs[i] = {counter + 0, term .. '|' .. counter} end
  end
  types[i] = false
  if not refused and kind ~= STRING then
    local base, letter, lock = match(meta or 'a0:0:0|-|0|', '^([^|]*|)(.)|%d+|(L?)')
    if kind == CONFIRM or kind == DELETE then  -- they have no base
    elseif base ~= ARGV[at + 3] or kind == LOCK and match(ARGV[at + 1], '|(.)') ~= letter then
      refused = {'NEED', version_of(meta)}
    elseif letter == '-' then
      types[i], absent, keys[absent - 1] = letter, absent - 1, ARGV[at + 2]
    else
      types[i], present, keys[present + 1] = letter, present + 1, ARGV[at + 2]
    end
    if lock == 'L' or kind == DELETE or kind == NOTHING or kind == REMOVE then free[i] = true end
    if lock == 'L' or kind == LOCK or kind == CONFIRM then names[i] = kind == LOCK and 'SADD' or 'SREM' end
  end
  answers[i] = refused or 1
end
if present > 0 and call('EXISTS', unpack(keys, 1, present)) ~= present or
    absent <= 2 * count and call('EXISTS', unpack(keys, absent, 2 * count)) ~= 0 then
  for i = first, count do
    if types[i] and (types[i] ~= '-') ~= (call('EXISTS', ARGV[starts[i] + 2]) == 1) then
      answers[i] = {'TORN', version_of(metas[i - skipped])}
    end
  end
end

-- Returns the new meta of a delta that may have made or removed its key, or has another reply.
local function meta_after(kind, at, letter, reply)
  local text, key = ARGV[at + 1], ARGV[at + 2]
  if letter == '-' or kind == REMOVE then letter = letters[call('TYPE', key).ok] or '-' end
  if letter == '-' then text = string.gsub(text, '|%d+|', '|0|', 1) end
  if kind == NOTHING then return format(text, letter) end
  if type(reply) == 'number' and math.abs(reply) < 2 ^ 53 then return format(text, letter, reply) end
  text = format(string.sub(text, 1, -4), letter)
  if type(reply) ~= 'number' then return text .. recorded(reply) end
  return text .. ':' .. (kind == FIELD and call('HGET', key, ARGV[at + 5]) or call('GET', key))
end
-- Runs the writes whose entry in `free` is `is_free`.
local function write(is_free)
  local size, store = 0, try
  for i = first, count do
    if answers[i] == 1 and free[i] == is_free then
      local at, kind = starts[i], shape[2 * i - 1]
      local text = ARGV[at + 1]
      if shape[2 * i] > 0 then
        local letter = types[i]
        local reply = try(ARGV[at + 4], ARGV[at + 2], unpack(ARGV, at + 5, at + 3 + shape[2 * i]))
        local is = type(reply)
        if is == 'number' and letter ~= '-' and kind ~= REMOVE and reply < 1e15 and reply > -1e15 then
          text = format(text, letter, reply)
        elseif is == 'table' and reply.err then
          text = nil
        else
          text = meta_after(kind, at, letter, reply)
        end
        -- After a command has run, an error must not pass for "nothing changed".
        answers[i], store = text or {'ERR', reply.err}, text and call or store
      elseif kind == NOTHING then
        text = meta_after(kind, at, types[i])
        answers[i] = text
      elseif kind == STRING or kind == CONFIRM then
        keys[size + 1], keys[size + 2], size = ARGV[at + 2], ARGV[at + 3], size + 2
      end
      if text then keys[size + 1], keys[size + 2], size = ARGV[at], text, size + 2 end
    end
  end
  local problem = size > 0 and store('MSET', unpack(keys, 1, size)).err
  if not problem then return end
  for i = first, count do
    if free[i] == is_free and type(answers[i]) ~= 'table' then answers[i] = {'ERR', problem} end
  end
end
-- A full server refuses only a script's first write. So the writes that need memory go first.
redis.setresp(3)
write(nil)
if next(free) then
  local deleted, size = {}, 0
  for i in pairs(free) do
    if answers[i] == 1 and shape[2 * i - 1] == DELETE then
      deleted[#deleted + 1], keys[size + 1], size = i, ARGV[starts[i] + 2], size + 1
    end
  end
  -- The HDEL changes nothing, and needs no memory.
  local reply = size > 0 and try('UNLINK', unpack(keys, 1, size)) or try('HDEL', KEYS[1], '-')
  if type(reply) == 'table' then
    for _, i in ipairs(deleted) do answers[i] = {'ERR', reply.err} end
  end
  write(true)
end

for i, command in pairs(names) do
  if not slots then read_slots() end
  if type(answers[i]) ~= 'table' then call(command, '~q:l:' .. slots[i], ARGV[starts[i] + 2]) end
end
if not fence then return answers end
local highest, size = {}, 0
for i, high in pairs(highs) do
  if type(answers[i]) ~= 'table' and high[1] > (highest[slots[i]] or 0) then
    highest[slots[i]], keys[size + 1], keys[size + 2], size = high[1], slots[i], high[2], size + 2
  end
end
if size > 0 then call('HSET', KEYS[1], unpack(keys, 1, size)) end
table.insert(answers, 1, fence[2] or '0')
return answers
