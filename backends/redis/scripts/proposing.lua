-- Prelude of delta, single, run and replay. Checks that the key has the expected base version.
-- ARGV: …, base, expiry, Delta::largest_whole.
if current ~= ARGV[5] then return {'NEED', current} end
local kind = meta and string.sub(meta, #current + 3, #current + 3) or '-'
if (kind ~= '-') ~= (redis.call('EXISTS', KEYS[3]) == 1) then return {'TORN', current} end
local letters = {string = 's', list = 'l', set = 'e', zset = 'z', hash = 'h', stream = 'x'}
-- Returns the reply in the form that is recorded for a retry, or '' if the reply is too long.
local function recorded(reply)
  local is = type(reply)
  if reply == nil then return '_' end
  if is == 'number' and reply == math.floor(reply) and math.abs(reply) < 2 ^ 53 then
    return ':' .. string.format('%.0f', reply + 0)  -- -0 is 0 then
  end
  if is == 'string' and #reply <= 128 then return '$' .. reply end
  -- A script returns what it likes; a table may be anything, and an error comes before all else.
  if is ~= 'table' or type(rawget(reply, 'err')) == 'string' then return '' end
  local ok, double = rawget(reply, 'ok'), rawget(reply, 'double')
  if type(ok) == 'string' then
    return #ok <= 128 and '+' .. string.gsub(ok, '[\r\n]', ' ') or ''
  end
  if type(double) == 'number' then return ',' .. string.format('%.17g', double) end
  return ''
end
-- Returns true if the server knows the command ARGV[first..last], and lets the proxy run it.
local function is_allowed(first, last)
  local is_known, allowed = pcall(redis.acl_check_cmd, unpack(ARGV, first, last))
  return is_known and allowed
end
local function commit(expiry, record)
  local now = letters[redis.call('TYPE', KEYS[3]).ok] or '-'
  if now == '-' then expiry = '0' end
  local text = 'a' .. version .. '|' .. now .. '|' .. expiry .. '|' .. record
  write_meta(text)
  return text
end
