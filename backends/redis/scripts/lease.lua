-- Runs one command on keys under lease_prefixes. docs/internals/leases.md explains the rules.
--
-- KEYS     the command's keys
-- ARGV[1]  lease_timeout, and ARGV[2] lease_wait, in ms
-- ARGV[3]  one byte for each key: 0, or the number of its prefix if the key has leases
-- ARGV[4…] the command, with its name in lower case; or one of these:
--            miss KEY DEADLINE       returns the value, nil (a lease), or the ms to wait
--            count KEY               returns nil (a lease), even if the key has a value
--            prepare KEY TOKEN MS    returns the token
--            release KEY TOKEN       returns 1 if the lock was held
--
-- A fill returns 4 * the number of the prefix + link::FillOutcome, for each key with leases.
--
-- The record of a key is a hash. `count` is the number of misses without a fill. `busy` is 1 while
-- readers should wait. The other fields are times of the server's clock:
--   ends   the newest lease expires      wait   readers wait until then; 0 after a fill
--   drop   fills are dropped until then  doubt  fills get a short TTL until then
--   short  the value must expire then    TOKEN  the lock of one writer expires
local call, max = redis.call, math.max
local timeout, wait, name = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[4]
local clock = call('TIME')
local now = clock[1] * 1000 + math.floor(clock[2] / 1000)
local key, record, r, locks, locked

-- Returns false if key i has no leases. Otherwise reads its record.
local function open(i)
  key = KEYS[i]
  if ARGV[3]:byte(i) == 0 then return false end
  record, locks, locked = '~q:lease:' .. key, 0, 0
  r = {count = 0, busy = 0, ends = 0, wait = 0, drop = 0, doubt = 0, short = 0}
  local fields = call('HGETALL', record)
  for f = 1, #fields, 2 do
    local field, number = fields[f], tonumber(fields[f + 1])
    if r[field] then r[field] = number
    elseif number > now then locks, locked = locks + 1, max(locked, number)
    else call('HDEL', record, field) end
  end
  if r.count == 0 or r.ends <= now then r.count, r.wait, r.drop, r.doubt = 0, 0, 0, 0 end
  return true
end

local function save()
  if r.count == 0 then r.ends = 0 end
  local last = max(r.ends, locked, r.short + wait)
  if last <= now then return call('DEL', record) end
  local busy = r.count > 0 and max(r.wait, r.drop) > now and 1 or 0
  call('HSET', record, 'count', r.count, 'busy', busy, 'ends', r.ends, 'wait', r.wait,
    'drop', r.drop, 'doubt', r.doubt, 'short', r.short)
  call('PEXPIREAT', record, last)
end

local function revoke() r.wait, r.drop, r.doubt = 0, now + wait, r.ends end

-- UNLINK is first, because a server without free memory refuses only a script's first write.
local function invalidate()
  local deleted = call('UNLINK', key)
  r.short = 0
  if r.count > 0 then revoke() end
  save()
  return deleted
end

-- No reader must wait for a fill while the key has a value.
local function grant(has_value)
  r.count, r.ends = r.count + 1, max(r.ends, now + timeout)
  if r.wait == 0 and not has_value then r.wait = now + wait end
  if locked > 0 then revoke() end
  save()
  return false
end

local function shorten()
  if r.short == 0 then return end
  local left = call('PTTL', key)
  if left == -1 or now + left > r.short then call('PEXPIREAT', key, r.short) end
end

local function fill(...)
  if r.count == 0 then invalidate() return 3 end
  r.count = r.count - 1
  if now < r.drop or locked > 0 then save() return 1 end
  call(...)
  r.wait, r.short = 0, now < r.doubt and now + wait or 0
  save()
  shorten()
  return r.short > 0 and 2 or 0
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
    return {4 * ARGV[3]:byte() + fill(unpack(ARGV, 4))}
  elseif name == 'prepare' then
    if locks >= 1000 then error('ERR the key has 1000 locks', 0) end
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
