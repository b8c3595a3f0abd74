-- The body of a function that returns a table like `redis`, whose calls obey the rules of one user.
-- script_guard.cpp puts it on one line in front of the user's script, so comments stand on lines of
-- their own. It passes `real`, the table that it replaces, and `rules`:
--   denied          ' name name|subcommand … ': built-in commands that the user may not call
--   containers      commands that have subcommands
--   keyless, first, each, complex   permitted commands: without keys; the first argument is the
--                   only key; each argument is a key; only the server can tell the keys
--   others, categories   for newer commands: the default, then {category, verdict} in order
--   keys            {pattern, may read, may write} for each rule; nil: all keys but the proxy's own
--   sorts           true: SORT may read keys by a pattern
--   channels        patterns
--   route           {prefix, may use} for each prefix rule, the longest first; nil for a script in
--                   the client's own pool
-- A script can change the metatable of strings, so no method of a string is called here. No table
-- that the script can reach decides anything.
local find, lower = string.find, string.lower
local user = 'ERR The user executing the script ' ..
  (rules.route and "through a prefix rule can't " or "can't ")
local no_command = user .. 'run this command or subcommand'
local no_key = user .. 'access at least one of the keys mentioned in the command arguments'
local unknown = 'ERR Unknown Redis command called from script'

local function is_reserved(word) return type(word) == 'string' and string.sub(word, 1, 3) == '~q:' end
local function is_in(list, name) return find(list, ' ' .. name .. ' ', 1, true) end
local function is_name(word) return type(word) == 'string' and find(word, '^[^%z |]+$') end

-- Returns the flags of a reply as a set. The script chooses the reply's form: RESP2 or RESP3.
local function set_of(reply)
  local set = {}
  for key, value in pairs(reply.set or reply) do
    local flag = reply.set and key or value
    set[type(flag) == 'table' and flag.ok or flag] = true
  end
  return set
end

local function is_on_route(key)
  for _, rule in ipairs(rules.route) do
    if string.sub(key, 1, #rule[1]) == rule[1] then return rule[2] end
  end
end

local function may_use(key, reads, writes)
  if is_reserved(key) then return false end
  if not rules.keys then return true end
  if type(key) ~= 'string' or (rules.route and not is_on_route(key)) then return false end
  for _, rule in ipairs(rules.keys) do
    if (rule[2] or not reads) and (rule[3] or not writes) and find(key, rule[1]) then return true end
  end
end

-- Each of the next functions returns the error for a call, or nil if the call is permitted.
local function check_newer(name, second)
  local info = real.pcall('command', 'info', name)[1]
  if info and next(info[10].set or info[10]) then
    info = is_name(second) and real.pcall('command', 'info', name .. '|' .. second)[1]
  end
  if not info then return unknown end
  -- A renamed command would pass the rules for its real name.
  if lower(string.match(info[1], '[^|]*')) ~= name then return no_command end
  local permitted, categories = rules.others, set_of(info[7])
  for _, rule in ipairs(rules.categories) do
    if categories[rule[1]] then permitted = rule[2] end
  end
  if not permitted then return no_command end
end

local function check_channel(channel)
  if type(channel) == 'number' then channel = string.format('%.17g', channel) end
  for _, pattern in ipairs(rules.channels) do
    if type(channel) == 'string' and not is_reserved(channel) and find(channel, pattern) then return end
  end
  return user .. 'publish to the channel mentioned in the command'
end

-- The server does not report the patterns of SORT. If STORE is repeated, or a key looks like an
-- option, the server may report another key than it writes.
local first_option = {sort = 3, sort_ro = 3, georadius = 7, georadiusbymember = 6, copy = 4}
local function check_options(i, words)
  while i < #words do
    local option = string.match(string.upper(words[i]), '^%Z*')
    local is_pattern = option == 'GET' or (option == 'BY' and find(words[i + 1], '*', 1, true))
    if is_pattern and rules.keys and not rules.sorts then
      return 'ERR ' .. option .. ' option of SORT denied due to insufficient ACL permissions.'
    end
    if option == 'DB' and rules.route then return no_key end
    local stores = option == 'STORE' or option == 'STOREDIST'
    if stores and not may_use(words[i + 1], false, true) then return no_key end
    i = i + ((stores or option == 'BY' or option == 'GET') and 2 or 1)
  end
end

-- The server may take a group or a consumer that is called STREAMS for that keyword.
local function check_streams(words)
  local i, arguments = 2, {GROUP = 2, COUNT = 1, BLOCK = 1}
  while i < #words do
    local option = string.match(string.upper(words[i]), '^%Z*')
    if option == 'STREAMS' then break end
    i = i + 1 + (arguments[option] or 0)
  end
  for key = i + 1, i + (#words - i) / 2 do
    if not may_use(words[key], true, false) then return no_key end
  end
end

local function check_keys(name, ...)
  if is_in(rules.first, name) then
    if may_use(select(2, ...), true, true) then return end
  elseif is_in(rules.each, name) then
    local words, permitted = {...}, true
    for i = 2, select('#', ...) do permitted = permitted and may_use(words[i], true, true) end
    if permitted then return end
  elseif is_in(rules.keyless, name) then
    return
  end
  local keys = real.pcall('command', 'getkeysandflags', ...)
  if keys.err and not find(keys.err, 'has no key arguments', 1, true) then return keys.err end
  if rules.route and not keys[1] then return no_command end
  for _, key in ipairs(keys) do
    local flags = set_of(key[2])
    if not may_use(key[1], flags.access, flags.update or flags.insert or flags.delete) then
      return no_key
    end
  end
  if name == 'xreadgroup' then return check_streams({...}) end
  return first_option[name] and check_options(first_option[name], {...})
end

local function check(...)
  local name, second = ...
  if not is_name(name) then return unknown end
  name = lower(name)
  if second and is_in(rules.containers, name) then
    if not is_name(second) then return unknown end
    name = name .. '|' .. lower(second)
  end
  if not (is_in(rules.first, name) or is_in(rules.each, name) or is_in(rules.complex, name) or
          is_in(rules.keyless, name)) then
    local is_denied = is_in(rules.denied, name) or find(name, '|', 1, true)
    local problem = is_denied and no_command or check_newer(name, second)
    if problem then return problem end
  end
  if name == 'publish' or name == 'spublish' then return check_channel(second) end
  if rules.keys then return check_keys(name, ...) end
  for _, word in ipairs({...}) do
    if is_reserved(word) then return check_keys(name, ...) end
  end
end

local guarded = {
  call = function(...)
    local problem = check(...)
    if problem then error({err = problem}) end
    return real.call(...)
  end,
  pcall = function(...)
    local problem = check(...)
    if problem then return {err = problem} end
    return real.pcall(...)
  end,
  -- Replicas would lack the script's writes, and then fail to apply the commands behind them.
  set_repl = function() error({err = user .. 'call redis.set_repl'}) end,
  acl_check_cmd = function(...) return real.acl_check_cmd(...) and not check(...) end,
}
-- A function that a newer server adds may run commands, so only these are passed on.
local harmless = ' error_reply status_reply sha1hex log setresp replicate_commands ' ..
  'breakpoint debug '
return setmetatable({}, {
  __index = function(_, name)
    if guarded[name] then return guarded[name] end
    if type(real[name]) ~= 'function' or is_in(harmless, name) then return real[name] end
  end,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
  __metatable = false,
})
