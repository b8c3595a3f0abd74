-- Returns the metas and the states of small keys, for copykeys. ARGV: …, the limit in bytes, keys.
local largest = tonumber(ARGV[3])
local function state_of(key, kind)
  if kind == '-' then return '' end
  local size = kind == 's' and redis.pcall('STRLEN', key) or redis.call('MEMORY', 'USAGE', key)
  if type(size) ~= 'number' or size > largest then return nil end
  local state = redis.pcall(kind == 's' and 'GET' or 'DUMP', key)
  -- MEMORY USAGE looks only at a few elements.
  return type(state) == 'string' and #state <= largest and state
end
local reply, bytes = {'OK'}, 0
for i = 4, #ARGV do
  local meta = redis.call('GET', '~q:m:' .. ARGV[i])
  local state = meta and state_of(ARGV[i], string.match(meta, '|(.)'))
  reply[#reply + 1] = state and meta or ''
  reply[#reply + 1] = state or ''
  bytes = bytes + #reply[#reply]
  if bytes > largest then break end
end
return reply
