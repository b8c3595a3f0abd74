-- Prelude of run. Expiries are in the cluster's time, and this server's clock may differ. So every
-- point in time is translated on its way to the server, and back. The last ARGV is the cluster's
-- time in microseconds, and is removed here.
local function server_us()
  local clock = redis.call('TIME')
  return clock[1] * 1e6 + clock[2]
end
local began_us, now_us = server_us(), tonumber(table.remove(ARGV))
local ahead_ms = math.floor(began_us / 1000) - math.floor(now_us / 1000)
-- A time in the very far future stays as it is: Lua could not add to it exactly.
local far_ms = 2 ^ 52
local function moved(ms, by) return ms < far_ms and math.max(ms + by, 1) or ms end
local function digits(number) return string.format('%.0f', number) end
-- Returns false if words[i] is left for the server to check. Otherwise converts it to milliseconds
-- of the server's clock.
local function translate(words, i, unit_ms)
  local word = words[i]
  if type(word) == 'number' then word = string.format('%.17g', word) end
  if type(word) ~= 'string' or not string.find(word, '^[1-9]%d*$') then return false end
  if word * unit_ms >= far_ms then return false end
  words[i] = digits(moved(word * unit_ms, ahead_ms))
  return true
end
local units_ms = {expireat = 1000, pexpireat = 1, exat = 1000, pxat = 1}
-- Runs a command by `call`, which is redis.call or redis.pcall.
local function in_cluster_time(call, name, ...)
  local command, count = string.lower(tostring(name)), select('#', ...)
  if command == 'expireat' or command == 'pexpireat' then
    local words = {...}
    if translate(words, 2, units_ms[command]) then return call('PEXPIREAT', unpack(words, 1, count)) end
  elseif command == 'set' or command == 'getex' then
    local words = {...}
    for i = command == 'set' and 3 or 2, count - 1 do
      local option = string.lower(tostring(words[i]))
      if (option == 'exat' or option == 'pxat') and translate(words, i + 1, units_ms[option]) then
        words[i] = 'PXAT'
        return call(name, unpack(words, 1, count))
      end
    end
  elseif (command == 'expiretime' or command == 'pexpiretime') and count == 1 then
    local at = redis.call('PEXPIRETIME', ...)
    if at < 0 then return at end
    at = moved(at, -ahead_ms)
    return command == 'expiretime' and math.floor((at + 500) / 1000) or at
  elseif command == 'time' and count == 0 then
    local us = now_us + server_us() - began_us
    return {digits(math.floor(us / 1e6)), digits(us % 1e6)}
  end
  return call(name, ...)
end
