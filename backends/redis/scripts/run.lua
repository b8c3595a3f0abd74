-- Runs a client's transaction or script. ARGV: …, T:S, C, base, expiry, size, the number of the
-- script's KEYS, kind (T transaction, S script, R read-only script), and then:
--   T     per command a head, such as "N3", and the arguments. The head is the reply letter (as in
--         delta; K acts as N; P is a PUBLISH, which the owner sends) and the argument count.
--   S, R  the script's body, KEYS and ARGV.
-- The commands may read and change the expiry, so the key has a native expiry while they run.
local is_transaction = ARGV[9] == 'T'
local function queued(i) return i + 1, i + tonumber(string.sub(ARGV[i], 2)) end
-- Where every replica runs the commands, one must not leave out a command that the others run.
if is_transaction and not is_runner then
  local i = 10
  while i <= #ARGV do
    local first, last = queued(i)
    if ARGV[i] ~= 'P3' and not is_allowed(first, last) then
      return {'ERR', 'NOPERM the server does not allow ' .. ARGV[first]}
    end
    i = last + 1
  end
end
require_right('PEXPIRETIME', key)
require_right('PERSIST', key)
require_right('EXISTS', key)
local native
if ARGV[6] ~= '0' and kind ~= '-' then
  -- The first write, so that it is refused if there is no memory: what follows would not be.
  redis.call('SET', KEYS[2], meta)
  local soonest = math.floor(server_us() / 1000) + 1
  native = math.max(moved(tonumber(ARGV[6]), ahead_ms), soonest)
  -- Exact, as it is compared. Where every replica runs the commands, no server's clock may matter.
  native = math.min(is_runner and native or math.huge, 2 ^ 53 - 1)
  note(redis.call('PEXPIREAT', key, string.format('%.0f', native)), 'PEXPIREAT')
end
local function end_expiry()
  local at = redis.call('PEXPIRETIME', key)
  if at < 0 then return '0' end
  redis.call('PERSIST', key)
  if at == native then return ARGV[6] end
  return digits(math.min(moved(at, -ahead_ms), 2 ^ 63 - 1024))  -- Lua would round beyond 64 bits
end

if is_transaction then
  local replies, i = {}, 10
  while i <= #ARGV do
    local how = string.sub(ARGV[i], 1, 1)
    local first, last = queued(i)
    redis.setresp((how == 'N' or how == 'K') and 3 or 2)
    local reply = how == 'P' and 0 or in_cluster_time(redis.pcall, unpack(ARGV, first, last))
    if how ~= 'P' then note(reply, unpack(ARGV, first, last)) end
    if type(reply) == 'table' and reply.err then
      if is_nack(reply.err) then
        redis.setresp(2)
        if native then redis.call('PERSIST', key) end
        return {'ERR', reply.err}
      end
    elseif how == 'V' then
      reply = {big_number = redis.call('GET', key)}
    elseif how == 'F' then
      reply = {big_number = redis.call('HGET', key, ARGV[i + 3])}
    end
    if reply == false then reply = nil end
    replies[#replies + 1] = {reply}
    i = last + 1
  end
  redis.setresp(2)
  local answer = conclude(end_expiry(), '', '', replies)
  redis.setresp(3)
  return answer
end

local real = redis
local one_key = ' append bitcount bitfield bitfield_ro bitpos decr decrby del exists expire expireat ' ..
  'expiretime geoadd geodist geohash geopos georadius georadius_ro georadiusbymember ' ..
  'georadiusbymember_ro geosearch get getbit getdel getex getrange getset hdel hexists hget ' ..
  'hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset hsetnx hstrlen hvals ' ..
  'incr incrby incrbyfloat lindex linsert llen lpop lpos lpush lpushx lrange lrem lset ltrim persist ' ..
  'pexpire pexpireat pexpiretime pfadd psetex pttl rpop rpush rpushx sadd scard set setbit setex ' ..
  'setnx setrange sismember smembers smismember spop srandmember srem sscan strlen substr touch ttl ' ..
  'type unlink xack xadd xautoclaim xclaim xdel xlen xpending xrange xrevrange xsetid xtrim zadd ' ..
  'zcard zcount zincrby zlexcount zmscore zpopmax zpopmin zrandmember zrange zrangebylex ' ..
  'zrangebyscore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange ' ..
  'zrevrangebylex zrevrangebyscore zrevrank zscan zscore '
local names, has_key, has_others = {}, false, false
for i = 1, tonumber(ARGV[8]) do
  names[i] = ARGV[10 + i]
  if names[i] == key then has_key = true else has_others = true end
end
-- Other KEYS may only be channels. If one turns out to be a key, the script is undone.
local before = has_others and real.call('DUMP', key)
local must_undo, has_existed = false, false
-- Messages go to the owner, which publishes them once the change is chosen (script_effects.h).
local bulks, room = {}, 8 * 2 ^ 20
local function keep_message(...)
  if select('#', ...) ~= 3 then return 'ERR Wrong number of args calling Redis command from script' end
  if string.lower((...)) == 'publish' and #tostring((select(2, ...))) > 1024 then
    return 'ERR in a pool with copies, the channel of PUBLISH may have 1024 bytes'
  end
  local text = ''
  for i = 1, 3 do
    local word = select(i, ...)
    if type(word) == 'number' then word = string.format('%.17g', word) end
    text = text .. '$' .. #word .. '\r\n' .. word .. '\r\n'
  end
  if #text > room then return 'ERR a script on a quorum pool may publish at most 8 MiB' end
  room = room - #text
  bulks[#bulks + 1] = text
end
local not_words = 'ERR Lua redis lib command arguments must be strings or integers'
local function are_words(count, words)
  for i = 1, count do
    if type(words[i]) ~= 'string' and type(words[i]) ~= 'number' then return false end
  end
  return true
end
local has_ended, unnoted = false, 0
local function confined(call)
  return function(name, ...)
    -- Some servers run the metamethods of the reply, after the commit.
    if has_ended then return end
    local keys = {...}
    -- By a metatable, a script could show one word here and another to the server.
    if not are_words(select('#', ...), keys) then
      if call == real.call then error({err = not_words}) end
      return {err = not_words}
    end
    local command = ' ' .. (type(name) == 'string' and string.lower(name) or '?') .. ' '
    -- With STORE they would write to a key of any name; the read-only ones refuse it.
    if string.find(' georadius georadiusbymember ', command, 1, true) then name = name .. '_RO' end
    local allowed = string.find(one_key, command, 1, true) and has_key and keys[1] == key
    if allowed and string.find(' del unlink exists touch ', command, 1, true) then
      for i = 2, #keys do allowed = allowed and keys[i] == key end
    end
    local publishes = command == ' publish ' or command == ' spublish '
    if not allowed and not publishes and not string.find(' time echo ping ', command, 1, true) then
      must_undo = has_others
      local text = 'ERR a script on a quorum pool may not call this, or not on another key:' ..
        command
      if call == real.call then error({err = text}) end
      return {err = text}
    end
    if ARGV[9] == 'R' and keys[1] and not string.find(reading, command, 1, true) then
      local text = 'ERR Write commands are not allowed from read-only scripts.'
      if call == real.call then error({err = text}) end
      return {err = text}
    end
    if publishes then
      local text = keep_message(name, ...)
      if text and call == real.call then error({err = text}) end
      return text and {err = text} or 0
    end
    if kind == '-' and not has_existed then has_existed = real.call('EXISTS', key) == 1 end
    local reply = in_cluster_time(call, name, ...)
    -- A script can fill the stack so far that the command runs, and note() fails.
    unnoted = unnoted + 1
    note(reply, name, ...)
    unnoted = unnoted - 1
    return reply
  end
end
-- These locals hide every global that leads to the real table. Valkey calls that table `server`.
local hiding = 'local redis,server,KEYS,ARGV,_G,load,loadstring,getfenv,setfenv,newproxy,debug=' ..
  '(...)(); '
local body, problem = loadstring(hiding .. ARGV[10], '@user_script')
if not body then
  if native then redis.call('PERSIST', key) end
  return {'ERR', 'ERR Error compiling script (new function): ' .. problem}
end
local arguments = {}
for i = 11 + #names, #ARGV do arguments[#arguments + 1] = ARGV[i] end
local offered = {}
for name, value in pairs(redis) do offered[name] = value end
offered.call, offered.pcall = confined(real.call), confined(real.pcall)
-- The server's AOF must get the key together with its meta.
offered.set_repl = function() end
-- The script can also call hand_over, as `...`, but gets nothing: a user's guard hides `offered`.
local is_handed_over = false
local function hand_over()
  if is_handed_over then return end
  is_handed_over = true
  return offered, offered, names, arguments
end
local function run()
  local result = body(hand_over)
  if offered.wrap_reply then return offered.wrap_reply(result) end  -- latched_script.cpp
  return result
end
-- pcall would turn every error into a string, but the reply depends on the error's original type.
local fine, reply = xpcall(run, function(why)
  if type(why) == 'table' and why.err then return {err = why.err} end
  return {err = 'ERR ' .. tostring(why)}
end)  -- what it wrote before stays, as it would on a server alone
has_ended = true
if unnoted > 0 then effects = false end
real.setresp(2)
if must_undo then
  real.call('UNLINK', key)
  if before then real.call('RESTORE', key, '0', before) end
  return {'ERR', 'CROSSSLOT a script in a pool whose consistency is "quorum" is about exactly one ' ..
    'key: its other KEYS may only be channels'}
end
local record, messages = recorded(reply), table.concat(bulks)
local made_key = has_existed and real.call('EXISTS', key) == 0
if made_key or #messages > 0 then
  record = (made_key and '!1' or '!0') .. #messages .. ':' .. messages .. record
end
-- Every read fetches the meta, so a long record is only returned, and not stored.
if #messages > 1024 then return conclude(end_expiry(), '', record, reply) end
return conclude(end_expiry(), record, '', reply)
