-- Runs one command on keys under lease_prefixes. docs/internals/leases.md explains the rules.
--
-- KEYS     the command's keys
-- ARGV[1]  lease_timeout, and ARGV[2] lease_wait, in ms
-- ARGV[3]  one byte for each key: 0, or the number of its prefix if the key has leases. If the
--          records have bounds, then again one byte for each key: the length of its prefix
-- ARGV[4…] the command, with its name in lower case; or one of these:
--            miss KEY DEADLINE       returns the value, nil (a lease), or the ms to wait
--            count KEY               returns nil (a lease), even if the key has a value
--            prepare KEY TOKEN MS    returns the token
--            release KEY TOKEN       returns 1 if the lock was held
--
-- A fill returns 4 * the number of the prefix + link::FillOutcome, for each key with leases.
-- With NX, it returns no outcome if the key has a value, and appends 0 if it has cut the TTL.
--
-- The record of a key is a hash. `count` is the number of misses without a fill. `busy` is 1 while
-- readers should wait. The other fields are times of the server's clock:
--   ends   the newest lease expires      wait   readers wait until then; 0 after a fill
--   drop   fills are dropped until then  doubt  fills get a short TTL until then
--   short  the value must expire then    TOKEN  the lock of one writer expires
--   paid   the sum counts the record until then, with `size` bytes; 0 if it does not
-- A missing field is 0, but a missing `size` is that of a record without locks.
--
-- The sum of a prefix is a hash, too:
--   sizes  pairs of a time and the bytes of the records that are counted until then
--   full   a miss that was not counted, for lack of room, may be open until then
--   BUCKET four hex digits: that time for the keys whose SHA-1 begins so, and their last delete
--   all    at that time, every bucket had such a miss and a delete
local call, max = redis.call, math.max
local timeout, wait, name = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[4]
local clock = call('TIME')
local now = clock[1] * 1000 + math.floor(clock[2] / 1000)
local key, record, r, locks, locked, is_new, sum, full, uncounted, last_delete

local function bucket() return redis.sha1hex(key):sub(1, 4) end

-- Returns false if key i has no leases. Otherwise reads its record. A key that is never cached
-- has none.
local function open(i)
  key = KEYS[i]
  if ARGV[3]:byte(i) == 0 then return false end
  record, locks, locked = '~q:lease:' .. key, 0, 0
  r = {count = 0, busy = 0, ends = 0, wait = 0, drop = 0, doubt = 0, short = 0, paid = 0,
    size = #key + 256}
  local length = ARGV[3]:byte(#KEYS + i)
  sum = length and '~q:lease:' .. key:sub(1, length) .. '~q:sum'
  if sum and (#key > 1024 or key:sub(-6) == '~q:sum') then record, sum = nil end
  full, uncounted, last_delete = sum and tonumber(call('HGET', sum, 'full')) or 0, 0, 0
  if now < full then
    local all = call('HGET', sum, 'all') or 0
    local ends, deleted = (call('HGET', sum, bucket()) or '0 0'):match('(.*) (.*)')
    uncounted, last_delete = math.min(full, max(ends, all + timeout)), max(deleted, all)
  end
  local fields = record and call('HGETALL', record) or {}
  is_new = #fields == 0
  for f = 1, #fields, 2 do
    local field, number = fields[f], tonumber(fields[f + 1])
    if r[field] then r[field] = number
    elseif number > now then locks, locked = locks + 1, max(locked, number)
    else call('HDEL', record, field) end
  end
  if r.count == 0 or r.ends <= now then r.count, r.wait, r.drop, r.doubt = 0, 0, 0, 0 end
  return true
end

-- A database with few keys cannot have many records, and needs no sum.
local function is_counted()
  return sum and (r.paid > 0 or locks > 1 or (tonumber(redis.pcall('DBSIZE')) or 8192) >= 8192)
end

local function sizes()
  local by_end, total = {}, 0
  for ends, bytes in (call('HGET', sum, 'sizes') or ''):gmatch('(%d+) (%d+)') do
    if ends + 0 > now then by_end[ends + 0], total = bytes + 0, total + bytes end
  end
  return by_end, total
end

local function has_room(mib)
  return not is_counted() or select(2, sizes()) + #key + 256 <= mib * 2 ^ 20
end

-- Counts the record until it expires, at `last`. That time is rounded up, so the sum has few pairs.
local function pay(last)
  if last <= now and r.paid == 0 or not is_counted() then return end
  local by_end, text, keep = sizes(), '', full
  by_end[r.paid] = (by_end[r.paid] or 0) - r.size
  local step = last > now + 2 * timeout and 30000 or timeout
  r.paid, r.size = math.ceil(last / step) * step, last > now and #key + 256 + 96 * locks or 0
  by_end[r.paid] = max(by_end[r.paid] or 0, 0) + r.size
  for ends, bytes in pairs(by_end) do
    if bytes > 0 then text, keep = text .. ends .. ' ' .. bytes .. ' ', max(keep, ends) end
  end
  if keep <= now then return call('UNLINK', sum) end
  call('HSET', sum, 'sizes', text)
  call('PEXPIREAT', sum, keep)
end

local function save()
  if not record then return end
  if r.count == 0 then r.ends = 0 end
  local last = max(r.ends, locked, r.short + wait)
  pay(last)
  if last <= now then return call('DEL', record) end
  local busy = r.count > 0 and max(r.wait, r.drop) > now and 1 or 0
  call('HSET', record, 'count', r.count, 'busy', busy, 'ends', r.ends, 'wait', r.wait,
    'drop', r.drop, 'doubt', r.doubt, 'short', r.short)
  if sum then call('HSET', record, 'paid', r.paid, 'size', r.size) end
  call('PEXPIREAT', record, last)
end

local function revoke() r.wait, r.drop, r.doubt = 0, now + wait, r.ends end

-- UNLINK is first, because a server without free memory refuses only a script's first write.
local function invalidate()
  local deleted = call('UNLINK', key)
  r.short = 0
  if now < uncounted then call('HSET', sum, bucket(), uncounted .. ' ' .. now) end
  if r.count > 0 then revoke() end
  save()
  return deleted
end

-- No reader must wait for a fill while the key has a value.
local function grant(has_value)
  if is_new and not has_room(8) then
    local ends = max(uncounted, now + timeout)
    call('HSET', sum, 'full', max(full, ends), bucket(), ends .. ' ' .. last_delete)
    call('PEXPIREAT', sum, max(ends, now + call('PTTL', sum)))
    return false
  end
  r.count, r.ends = r.count + 1, max(r.ends, now + timeout)
  if r.wait == 0 and not has_value then r.wait = now + wait end
  if locked > 0 then revoke() end
  save()
  return false
end

-- Beside an uncounted miss, a fill that is too late cannot be told from a good one.
local function shorten()
  local last = r.short > 0 and r.short or now < uncounted and now + timeout
  if not last then return end
  local left = call('PTTL', key)
  if left == -1 or now + left > last then return call('PEXPIREAT', key, last) end
end

-- While a miss of its bucket may be uncounted, a fill uses up no lease: that may be the lease of
-- another reader. The last delete in the bucket then has the effect of a revocation.
local function fill(...)
  if now < uncounted then
    if r.count == 0 and now < last_delete + timeout then return 1 end
    r.drop, r.doubt = max(r.drop, last_delete + wait), max(r.doubt, last_delete + timeout)
  elseif r.count == 0 then invalidate() return 3
  else r.count = r.count - 1 end
  if now < r.drop or locked > 0 then save() return 1 end
  call(...)
  r.wait, r.short = 0, now < r.doubt and now + wait or 0
  save()
  return r.short > 0 and 2 or 0, shorten()
end

local function set()
  local is_nx = name == 'setnx'
  for i = 7, name == 'set' and #ARGV or 0 do is_nx = is_nx or ARGV[i]:upper() == 'NX' end
  if is_nx and call('EXISTS', key) == 1 then
    if r.count > 0 and now >= uncounted then r.count = r.count - 1 save() end
    return {}
  end
  local outcome, is_cut = fill(unpack(ARGV, 4))
  return {4 * ARGV[3]:byte() + outcome, is_nx and is_cut and 0 or nil}
end

local function run()
  local results = {}
  if name == 'mget' then
    for i = 1, #KEYS do results[i] = call(name, KEYS[i])[1] or open(i) and grant() end
    return results
  elseif name == 'mset' then
    for i = 1, #KEYS do
      local value = ARGV[4 + 2 * i]
      if open(i) then results[#results + 1] = 4 * ARGV[3]:byte(i) + fill('SET', key, value)
      else call('SET', key, value) end
    end
    return results
  elseif name == 'del' or name == 'unlink' then
    local deleted = 0
    for i = 1, #KEYS do deleted = deleted + (open(i) and invalidate() or call(name, key)) end
    return deleted
  end
  open(1)
  if name == 'miss' then
    local left = max(r.wait, r.drop) - now
    return call('GET', key) or left > 0 and left or grant()
  elseif name == 'count' then
    return grant(call('EXISTS', key) == 1)
  elseif name:find('set') then
    return set()
  elseif not record and (name == 'prepare' or name == 'release') then
    invalidate()
    return name == 'prepare' and ARGV[6] or 1
  elseif name == 'prepare' then
    if locks >= 1000 then error('ERR the key has 1000 locks', 0) end
    call('UNLINK', key)
    locks = locks + 1
    if not has_room(16) then error('ERR the prefix has too many locks', 0) end
    locked = max(locked, now + ARGV[7])
    invalidate()
    call('HSET', record, ARGV[6], now + ARGV[7])
    -- The record of a very short lock may have expired since invalidate(), and be new.
    save()
    return ARGV[6]
  elseif name == 'release' then
    local held = call('HDEL', record, ARGV[6])
    open(1)
    invalidate()
    return held
  end
  local reply = call(unpack(ARGV, 4))
  if not reply then return grant() end
  -- An expiry that is not in the future is a delete, also if the key has no value.
  local unit, start = name:find('^p') and 1 or 1000, name:find('at$') and now or 0
  local deletes = name:find('expire') and ARGV[6] * unit <= start and call('EXISTS', key) == 0
  if deletes then invalidate() else shorten() end
  return reply
end

-- The server would add the script's name and line to an error.
local ok, reply = pcall(run)
if ok or type(reply) == 'table' then return reply end
return {err = reply}
