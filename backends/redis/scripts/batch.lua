-- Writes a batch of different keys, each as if it had come alone. Strings come first, then updates.
--
-- A write is: the meta's key, the new meta, the key, an operand, and further words. Its shape is two
-- bytes: its kind (Writes::Kind), and the number of its further words. The operand is a string's
-- value, or the beginning of the base's meta. The further words are a command without its key. In
-- the new meta, a type that the proxy cannot know is "?". That of a command lacks the reply.
--
-- Returns per write "OK", its new meta, or its refusal; for an update its integer reply instead.
-- If it has checked each write, the generation comes first.
local try, format, match, type, unpack = redis.pcall, string.format, string.match, type, unpack
local STRING, CONFIRM, DELETE, LOCK, NOTHING, UPDATE, REMOVE = string.byte('SCDLEUR', 1, 7)
local shape, count, first = {string.byte(shapes, 1, -1)}, #shapes / 2, 1
-- Filling a table of the right size costs a third of growing one.
local function table_of(size) return {unpack(ARGV, 1, size)} end
local answers, slots, fence = table_of(count), nil, nil
local function read_slots()
  slots = {}
  for slot in string.gmatch(ARGV[5], '%d+') do slots[#slots + 1] = slot end
end
local function is_exact(reply) return type(reply) == 'number' and reply < 2 ^ 53 and reply > -2 ^ 53 end
-- Returns the new meta of a delta. `letter` is the type of the base, if it is needed.
local function meta_after(kind, at, letter, reply)
  local text, key = ARGV[at + 1], ARGV[at + 2]
  if letter == '-' or kind == REMOVE then letter = letters[call('TYPE', key).ok] or '-' end
  if letter then text = string.gsub(text, '%?|(%d+)', letter == '-' and '-|0' or letter .. '|%1', 1) end
  if kind == NOTHING then return text end
  if type(reply) ~= 'number' or is_exact(reply) then return text .. recorded(reply) end
  return text .. ':' .. (find(text, '|h|', 1, true) and call('HGET', key, ARGV[at + 5]) or call('GET', key))
end
-- Runs the updates, unless one of them does not find its base. These loops are the cost of INCR.
local function update()
  local size, at, ARGV, answers, skipped = 0, from, ARGV, answers, first - 1
  local names, keys = table_of(2 * count), table_of(count)
  for i = first, count do
    if shape[2 * i - 1] ~= UPDATE then break end
    size = size + 1
    names[size], keys[size], at = ARGV[at], ARGV[at + 2], at + 4 + shape[2 * i]
  end
  local metas, find, try, unpack = call('MGET', unpack(names, 1, size)), find, try, unpack
  at = from
  for i = 1, size do
    if find(metas[i] or '', ARGV[at + 3], 1, true) ~= 1 then return end
    at = at + 4 + shape[2 * (skipped + i)]
  end
  if call('EXISTS', unpack(keys, 1, size)) ~= size then return end
  local stored, texts = 0, {[0] = ':0', ':1'}  -- of the replies so far
  redis.setresp(3)
  at = from
  for i = first, skipped + size do
    local after = at + 4 + shape[2 * i]
    local reply, text = try(ARGV[at + 4], ARGV[at + 2], unpack(ARGV, at + 5, after - 1)), nil
    local known = texts[reply]
    if not known and is_exact(reply) then
      known = format(':%d', reply)
      texts[reply] = known
    end
    if known then
      text, answers[i] = ARGV[at + 1] .. known, reply
    elseif type(reply) == 'table' and reply.err then
      answers[i] = {'ERR', reply.err}
    else
      text = meta_after(UPDATE, at, nil, reply)
      answers[i] = text
    end
    if text then names[stored + 1], names[stored + 2], stored = ARGV[at], text, stored + 2 end
    at = after
  end
  if stored > 0 then call('MSET', unpack(names, 1, stored)) end
  redis.setresp(2)
  first, from = first + size, at
end

if not is_current then
  read_slots()
  fence = call('HMGET', KEYS[1], 'i', 'n', unpack(slots))
  if fence[1] ~= ARGV[1] then return {'NOFENCE'} end
elseif strings > 0 and not try('MSET', unpack(ARGV, from, from + 4 * strings - 1)).err then
  first, from = strings + 1, from + 4 * strings
  for i = 1, strings do answers[i] = 'OK' end
end
if is_current and shape[2 * first - 1] == UPDATE then
  update()
  if first > count then return answers end
end

-- The other writes. All their checks come before the first of them.
local starts, keys = table_of(count), table_of(2 * count)
for i = first, count do
  starts[i], keys[i] = from, ARGV[from]
  from = from + 4 + shape[2 * i]
end
local metas, skipped, BLANK = call('MGET', unpack(keys, first, count)), first - 1, 'a0:0:0|-|0|'
local function version_of(meta) return meta and match(meta, '^a([%d:]+)|') or '0:0:0' end
-- `keys` collects the keys that must exist from its beginning, and the others from its end.
local present, absent = 0, 2 * count + 1
-- The types of the bases, the writes that need no memory, those that change the slot's locked names,
-- and the high waters.
local types, free, names, highs = {}, {}, {}, {}
for i = first, count do
  local at, kind, meta, refused = starts[i], shape[2 * i - 1], metas[i - skipped], nil
  if fence then
    local term, counter = match(ARGV[at + 1], '^a(%d+:%d+):(%d+)')
    local fence_term, high = match(fence[i + 2] or '0:0|0', '^([^|]*)|(.*)')
    refused = fence_term ~= term and {'STALE', fence_term} or refusal(term, counter, meta, high)
    if not refused and counter + 0 > high + 0 then highs[i] = {counter + 0, term .. '|' .. counter} end
  end
  if refused or kind == STRING then
  elseif kind ~= CONFIRM and kind ~= DELETE and find(meta or BLANK, ARGV[at + 3], 1, true) ~= 1 then
    refused = {'NEED', version_of(meta)}
  else
    local letter, lock = match(meta or BLANK, '|(.)|%d+|(L?)')
    if kind == CONFIRM or kind == DELETE then  -- they have no base
    elseif letter == '-' then
      types[i], absent, keys[absent - 1] = letter, absent - 1, ARGV[at + 2]
    else
      types[i], present, keys[present + 1] = letter, present + 1, ARGV[at + 2]
    end
    if lock == 'L' or kind == DELETE or kind == NOTHING or kind == REMOVE then free[i] = true end
    if lock == 'L' or kind == LOCK or kind == CONFIRM then names[i] = kind == LOCK and 'SADD' or 'SREM' end
  end
  answers[i] = refused or 'OK'
end
if present > 0 and call('EXISTS', unpack(keys, 1, present)) ~= present or
    absent <= 2 * count and call('EXISTS', unpack(keys, absent, 2 * count)) ~= 0 then
  for i = first, count do
    if types[i] and (types[i] ~= '-') ~= (call('EXISTS', ARGV[starts[i] + 2]) == 1) then
      answers[i] = {'TORN', version_of(metas[i - skipped])}
    end
  end
end

-- Runs the writes whose entry in `free` is `is_free`.
local function write(is_free)
  local size, store = 0, try
  for i = first, count do
    if answers[i] == 'OK' and free[i] == is_free then
      local at, kind, words = starts[i], shape[2 * i - 1], shape[2 * i]
      local text = ARGV[at + 1]
      if words > 0 then
        local reply = try(ARGV[at + 4], ARGV[at + 2], unpack(ARGV, at + 5, at + 3 + words))
        if type(reply) == 'table' and reply.err then
          text, answers[i] = nil, {'ERR', reply.err}
        else
          text = meta_after(kind, at, types[i], reply)
          -- After a command has run, an error must not pass for "nothing changed".
          answers[i], store = kind == UPDATE and is_exact(reply) and reply or text, call
        end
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
    if answers[i] == 'OK' and shape[2 * i - 1] == DELETE then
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
