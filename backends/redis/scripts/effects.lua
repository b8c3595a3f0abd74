-- Prelude of single and run. Notes the effects of a change: what its commands wrote, as commands
-- that depend on no clock, chance or setting. The other replicas repeat them (replay.lua).
-- ARGV[7] is 0 if every replica runs the change itself. Nothing is noted then.
local is_runner = ARGV[7] ~= '0'
-- The arguments of replay.lua, or false once only the whole state can tell the change.
local effects, weight = is_runner and {'', (measure()), ''}, 0
local reading = ' bitcount bitfield_ro bitpos exists expiretime geodist geohash geopos ' ..
  'georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hget hgetall hkeys hlen ' ..
  'hmget hrandfield hscan hstrlen hvals lindex llen lpos lrange pexpiretime pttl scard sismember ' ..
  'smembers smismember srandmember sscan strlen substr touch ttl type xlen xpending xrange ' ..
  'xrevrange zcard zcount zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank ' ..
  'zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore '
local function add(words)
  if not effects then return end
  local at = #effects + 1
  effects[at] = tostring(#words)
  for i, word in ipairs(words) do
    effects[at + i] = word
    weight = weight + 16 + (type(word) == 'string' and #word or 0)
  end
  if weight > 8 * 2 ^ 20 or #words > 7900 then effects = false end
end
local function option(word) return string.lower(tostring(word)) end
-- An expiry is no effect, because the meta has it. But a time in the past deletes the key.
local function add_expiry()
  if redis.call('EXISTS', key) == 0 then add({'DEL', key}) end
end
local function add_set(words)
  local plain, i = {'SET', key, words[3]}, 4
  while words[i] do
    local word = option(words[i])
    if word == 'nx' or word == 'xx' then
      plain[4] = word
    elseif string.find(word, '^[ep]x$') or string.find(word, '^[ep]xat$') then
      i = i + 1
    elseif word ~= 'get' and word ~= 'keepttl' then
      effects = false
    end
    i = i + 1
  end
  add(plain)
  if words[4] then add_expiry() end
end
local function add_popped(reply)
  local members = type(reply) == 'table' and reply or {reply or nil}
  if members.set then  -- after setresp(3)
    members = {}
    for member in pairs(reply.set) do members[#members + 1] = member end
  end
  for i = 1, #members, 4000 do
    add({'SREM', key, unpack(members, i, math.min(i + 3999, #members))})
  end
end
-- Returns the place of the first word after the options of Redis 7.0, and whether they trim.
local function after_trimming(words)
  local i, trims = 3, false
  while true do
    local word = option(words[i])
    if word == 'maxlen' or word == 'minid' then
      i, trims = i + ((words[i + 1] == '~' or words[i + 1] == '=') and 3 or 2), true
    elseif word == 'limit' or word == 'nomkstream' then
      i = i + (word == 'limit' and 2 or 1)
    else
      return i, trims
    end
  end
end
-- How much `~` trims depends on each server's settings.
local function add_trimmed()
  add({'XTRIM', key, 'MAXLEN', string.format('%.0f', redis.call('XLEN', key))})
end
local function add_entry(words, id)
  local at, trims = after_trimming(words)
  if not string.find(option(words[at]), '^[%d*]') then effects = false end
  if not id or not effects then return end
  local plain = {'XADD', key, id}
  for i = at + 1, #words do plain[#plain + 1] = words[i] end
  add(plain)
  if trims then add_trimmed() end
end
-- Notes a command that has just given `reply`.
local function note(reply, name, ...)
  if not effects or type(reply) == 'table' and reply.err then return end
  local command = ' ' .. string.lower(name) .. ' '
  local function is(names) return string.find(names, command, 1, true) end
  if is(reading) or is(' time echo ping persist mget xread ') then return end
  local words = {name, ...}
  if is(' expire pexpire expireat pexpireat getex ') then
    add_expiry()
  elseif is(' set ') then
    add_set(words)
  elseif is(' setex psetex ') then
    add({'SET', key, words[4]})
  elseif is(' incrbyfloat ') then
    add({'SET', key, reply})
  elseif is(' hincrbyfloat ') then
    add({'HSET', key, words[3], reply})
  elseif is(' spop ') then
    add_popped(reply)
  elseif is(' xadd ') then
    add_entry(words, reply)
  elseif is(' xtrim ') then
    if words[after_trimming(words)] then effects = false else add_trimmed() end
  elseif is(' xreadgroup xclaim xautoclaim xgroup ') then
    effects = false  -- they store the server's time
  else
    add(words)
  end
end
-- Returns the form and the content of what the other replicas need, or nothing if it is too large.
local function result(record)
  local after, length = measure()
  if after == '-' then return 'D', '' end
  if not effects or weight > 0 then
    -- A sample may miss the one large element of a short collection.
    local size = redis.call('MEMORY', 'USAGE', key, 'SAMPLES', length <= 400 and '0' or '5')
    local largest = tonumber(ARGV[7])
    if size < largest / 256 or size <= largest and (not effects or weight > size) then
      if string.sub(after, 1, 1) == 's' then return 'S', redis.call('GET', key) end
      return 'R', redis.call('DUMP', key)
    end
  end
  if not effects then return end
  effects[1], effects[3] = record, after
  for i = 4, #effects do
    -- Each release has its own way to make a string of a number.
    if type(effects[i]) == 'number' then effects[i] = redis.call('ECHO', effects[i]) end
  end
  return 'E', effects
end
-- Commits, and returns the answer. `unstored` follows the meta in the answer only.
local function conclude(expiry, record, unstored, reply)
  local text = commit(expiry, record) .. unstored
  if is_runner then
    local is_fine, form, content = pcall(result, record)  -- the reply must not get lost
    if is_fine and form then return {'RAN', text, tostring(#unstored), form, content, reply} end
  end
  return {'OK', text, reply}
end
