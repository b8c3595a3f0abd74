-- Runs a client's transaction or script, or a commit group. ARGV: …, T:S, C, base, expiry, size, the
-- number of the script's KEYS or the bytes that the group's replies have room for, kind
-- (T transaction, S script, R read-only script, G group), and then:
--   T     per command a head, such as "N3", and the arguments. The head is the reply letter (as in
--         delta; K acts as N; P is a PUBLISH, which the owner sends) and the argument count.
--   S, R  the script's body, KEYS and ARGV.
--   G     per member a head, such as "T8", and so many words. T and S are as above, with one key.
--         C is a write and Q a read, each as a transaction of one command (commit_group.h).
-- The commands may read and change the expiry, so the key has a native expiry while they run.
local is_group = ARGV[9] == 'G'
local function queued(i) return i + 1, i + tonumber(string.sub(ARGV[i], 2)) end
-- Where every replica runs the commands, one must not leave out a command that the others run.
if not is_runner and (is_group or ARGV[9] == 'T') then
  local i, member_end = 10, is_group and 9 or #ARGV
  while i <= #ARGV do
    if i > member_end then i, member_end = queued(i) end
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
local expires = ARGV[6] ~= '0' and kind ~= '-'
-- The first write, so that it is refused if there is no memory: what follows would not be.
if expires or is_group then redis.call('SET', KEYS[2], meta or '', 'XX') end
if expires then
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

-- Runs the commands in ARGV[i..stop]. Returns their replies, each in a table, or nil and a refusal.
local function run_commands(i, stop)
  local replies = {}
  while i <= stop do
    local how = string.sub(ARGV[i], 1, 1)
    local first, last = queued(i)
    redis.setresp((how == 'N' or how == 'K') and 3 or 2)
    local reply = how == 'P' and 0 or in_cluster_time(redis.pcall, unpack(ARGV, first, last))
    if how ~= 'P' then note(reply, unpack(ARGV, first, last)) end
    if type(reply) == 'table' and reply.err then
      if is_nack(reply.err) and not is_group then return nil, reply.err end
    elseif how == 'V' then
      reply = {big_number = redis.call('GET', key)}
    elseif how == 'F' then
      reply = {big_number = redis.call('HGET', key, ARGV[i + 3])}
    end
    if reply == false then reply = nil end
    replies[#replies + 1] = {reply}
    i = last + 1
  end
  return replies
end
if ARGV[9] == 'T' then
  local replies, refusal = run_commands(10, #ARGV)
  redis.setresp(2)
  if refusal then
    if native then redis.call('PERSIST', key) end
    return {'ERR', refusal}
  end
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
local key_count, has_key, has_others = is_group and 1 or tonumber(ARGV[8]), is_group, false
for i = 1, is_group and 0 or key_count do
  if ARGV[10 + i] == key then has_key = true else has_others = true end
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
local running, unnoted = nil, 0  -- `running` is where the running script begins in ARGV
local function confined(call, script)
  return function(name, ...)
    -- Some servers run the metamethods of the reply, after the commit.
    if running ~= script then return end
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
local compiled = {}
-- Runs the script in ARGV[first..last]. Returns its reply, and true if it cannot be compiled.
local function run_script(first, last)
  local body, problem = compiled[ARGV[first]], nil
  if not body then body, problem = loadstring(hiding .. ARGV[first], '@user_script') end
  if not body then return {err = 'ERR Error compiling script (new function): ' .. problem}, true end
  compiled[ARGV[first]] = body
  local names, arguments, offered = {}, {}, {}
  for i = 1, key_count do names[i] = ARGV[first + i] end
  for i = first + key_count + 1, last do arguments[#arguments + 1] = ARGV[i] end
  for name, value in pairs(redis) do offered[name] = value end
  offered.call, offered.pcall = confined(real.call, first), confined(real.pcall, first)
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
  running = first
  -- pcall would turn every error into a string, but the reply depends on the error's original type.
  local _, reply = xpcall(run, function(why)
    if type(why) == 'table' and why.err then return {err = why.err} end
    return {err = 'ERR ' .. tostring(why)}
  end)  -- what it wrote before stays, as it would on a server alone
  running = nil
  if unnoted > 0 then effects = false end
  return reply
end

-- Returns the replies of the members that have run, each in a table, and their record. The members
-- run until their replies fill the room. Each replica that runs them must stop at the same member.
local function run_group()
  local replies, records, reply_room, record_room, i = {}, {}, tonumber(ARGV[8]), 4096, 10
  local function take_room(value, depth)
    reply_room = reply_room - (depth > 8 and math.huge or type(value) == 'string' and #value or 8)
    if type(value) ~= 'table' then return end
    for _, inner in next, value do
      if reply_room < 0 then return end
      take_room(inner, depth + 1)
    end
  end
  while i <= #ARGV and reply_room >= 0 do
    local member, first, last = string.sub(ARGV[i], 1, 1), queued(i)
    local reply
    if member == 'S' then
      reply = run_script(first, last) or nil
      if kind == '-' and not has_existed then has_existed = real.call('EXISTS', key) == 1 end
    else
      reply = run_commands(first, last)
      if member ~= 'T' then reply = reply[1][1] end
    end
    real.setresp(2)
    take_room(reply, 1)
    if reply_room < 0 and member == 'Q' and i > 10 then break end  -- as if it had not run
    local record = member == 'T' and '' or recorded(reply)
    if record == '' and type(reply) == 'table' then
      local number, text = member == 'C' and reply.big_number, rawget(reply, 'err')
      local is_short = type(text) == 'string' and string.find(text, '^%u+ [^%c]*$') and #text <= 128
      record = number and ':' .. number or is_short and '-' .. text or ''
    end
    record_room = record_room - #record
    if record_room < 0 then record = '' end
    replies[#replies + 1], records[#records + 1], i = {reply}, #record .. ',' .. record, last + 1
  end
  return replies, table.concat(records)
end

local reply, record
if is_group then
  reply, record = run_group()
else
  local is_invalid
  reply, is_invalid = run_script(10, #ARGV)
  real.setresp(2)
  if is_invalid then
    if native then redis.call('PERSIST', key) end
    return {'ERR', reply.err}
  end
  if must_undo then
    real.call('UNLINK', key)
    if before then real.call('RESTORE', key, '0', before) end
    return {'ERR', 'CROSSSLOT a script in a pool whose consistency is "quorum" is about exactly one ' ..
      'key: its other KEYS may only be channels'}
  end
  record = recorded(reply)
end
local messages, made_key = table.concat(bulks), has_existed and real.call('EXISTS', key) == 0
if made_key or #messages > 0 then
  record = (made_key and '!1' or '!0') .. #messages .. ':' .. messages .. record
end
-- Every read fetches the meta, so a long record is only returned, and not stored.
local is_long = #messages > 1024
local answer = conclude(end_expiry(), is_long and '' or record, is_long and record or '', reply)
if is_group then real.setresp(3) end
return answer
