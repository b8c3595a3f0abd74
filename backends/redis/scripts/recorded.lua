-- Prelude of the scripts that run commands.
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
