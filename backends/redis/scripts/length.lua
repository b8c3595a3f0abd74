-- Prelude of single, run and replay: what the runner of a change and the other replicas share.
local key = KEYS[3]
local lengths = {s = 'STRLEN', l = 'LLEN', e = 'SCARD', z = 'ZCARD', h = 'HLEN', x = 'XLEN'}
-- Returns the value's type and length as one word, such as "l12" or "-", and the length alone.
local function measure()
  local letter = letters[redis.call('TYPE', key).ok]
  if not letter then return '-', 0 end
  local length = redis.call(lengths[letter], key)
  return letter .. string.format('%.0f', length), length
end
-- Returns true if the server refuses to write. It does so only before a script's first write.
local function is_nack(text)
  local code = string.match(text, '^%u+')
  return code == 'OOM' or code == 'MISCONF' or code == 'READONLY' or code == 'NOREPLICAS'
end
