-- The body of a function that returns a table like `redis`, whose calls fail on a key that may live
-- on another backend. placement_guard.cpp puts it on one line, and passes:
--   real          the table that it replaces
--   keys          the declared keys
--   counts        ScriptAnalysis::key_counts. The server tells the keys of other commands
--   rules.tag     the pool's hash_tag; nil if the pool has one backend
--   rules.sharded the pool's sharded_prefixes; nil if all keys are sharded
--   rules.route   {prefix, is in this pool} for each prefix rule, the longest first; or nil
local find, sub, tag, route, sharded = string.find, string.sub, rules.tag, rules.route, rules.sharded
local declared, parts = {}
for i = 1, #keys do declared[keys[i]] = true end

local function tag_of(key)
  local open = tag ~= '' and find(key, sub(tag, 1, 1), 1, true)
  local close = open and find(key, sub(tag, 2), open + 1, true)
  return close and close > open + 1 and sub(key, open + 1, close - 1)
end

-- With `is_prefix`: whether any key that begins with `key` is sharded.
local function is_sharded(key, is_prefix)
  for i = 1, sharded and #sharded or 0 do
    local prefix = sharded[i]
    if sub(key, 1, #prefix) == prefix or is_prefix and sub(prefix, 1, #key) == key then return true end
  end
  return not sharded
end

local on_default = sharded and #keys == 0
for i = 1, sharded and #keys or 0 do
  if not is_sharded(keys[i]) then on_default = true break end
end

-- With `is_prefix`, the answer holds for all keys that begin with `key`.
local function is_local(key, is_prefix)
  if type(key) == 'number' then key = string.format('%.17g', key) end
  -- The server refuses such an argument.
  if type(key) ~= 'string' then return true end
  for i = 1, route and #route or 0 do
    local prefix, is_here = unpack(route[i])
    if sub(key, 1, #prefix) == prefix then
      if is_here then break end
      return false
    end
    if is_prefix and not is_here and sub(prefix, 1, #key) == key then return false end
  end
  if not tag then return true end
  if sharded and not is_sharded(key) then return on_default and not (is_prefix and is_sharded(key, true)) end
  local part = tag_of(key) or not is_prefix and key
  parts = parts or {}
  if parts[part] == nil then
    parts[part] = false
    for one in pairs(declared) do
      if (tag_of(one) or one) == part and is_sharded(one) then parts[part] = true break end
    end
  end
  return parts[part]
end

local function are_others_local(words)
  local name = string.lower(tostring(words[1]))
  if find(' dbsize randomkey flushdb flushall swapdb ', ' ' .. name .. ' ', 1, true) then
    return not tag or not is_sharded('', true)
  end
  local pattern = name == 'keys' and tostring(words[2]) or name == 'scan' and '*'
  local sorts = name == 'sort' or name == 'sort_ro'
  for i = 3, (pattern or sorts) and #words - 1 or 0 do
    local option, value = string.lower(tostring(words[i])), tostring(words[i + 1])
    if pattern and option == 'match' then pattern = value end
    local prefix = sorts and (option == 'by' or option == 'get') and string.match(value, '^(.-)%*')
    if prefix and not is_local(prefix, true) then return false end
  end
  if pattern then return is_local(string.match(pattern, '^[^*?[\\]*'), true) end
  local found = real.pcall('command', 'getkeys', unpack(words))
  -- The server does not run an invalid command, and has its own error for it.
  local text = found.err
  if text and not (find(text, 'no key arg') or find(text, 'Invalid') or find(text, 'number of arg') or
                   find(text, 'must be strings')) then
    error('quorate needs COMMAND GETKEYS for this script: ' .. text, 0)
  end
  -- A command of a module may use keys that it does not name (module_commands.h).
  if tag and not on_default and find(name, '.', 1, true) and
     (#found == 0 and not find(text or '', 'Invalid') or find(name, '^ft%.') and not find(name, '^ft%.sug')) then
    return false
  end
  for _, key in ipairs(found) do
    if not is_local(key) then return false end
  end
  return true
end

local function are_local(...)
  local name, key = ...
  local count = counts[name]
  if count == 1 then return declared[key] or is_local(key) end
  local words = {...}
  if not count then return are_others_local(words) end
  for i = 2, math.min(count + 1, #words) do
    if not (declared[words[i]] or is_local(words[i])) then return false end
  end
  return true
end

local problem = 'Script attempted to access a non local key in a cluster node: name the key in KEYS, or give it their hash tag'
if sharded then problem = problem .. '; keys under sharded_prefixes are apart from all others' end
return setmetatable({
  call = function(...)
    if not are_local(...) then error(problem, 0) end
    return real.call(...)
  end,
  pcall = function(...)
    if not are_local(...) then return {err = 'ERR ' .. problem} end
    return real.pcall(...)
  end,
}, {__index = real, __newindex = real})
