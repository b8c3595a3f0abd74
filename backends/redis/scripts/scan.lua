-- Lists keys with their metas, from all slots. ARGV: …, cursor, count, the prefix of metas, and 1 if
-- the size of the value is to follow each meta.
local call, sub = redis.call, string.sub
local prefix, with_sizes = ARGV[5], ARGV[6] == '1'
local part = call('SCAN', ARGV[3], 'MATCH', prefix .. '*', 'COUNT', ARGV[4])
local names, reply, last = part[2], {'OK', part[1]}, 2
for first = 1, #names, 1000 do
  for i, meta in ipairs(call('MGET', unpack(names, first, math.min(first + 999, #names)))) do
    local name = names[first + i - 1]
-- MGET gives nil for another type than string. That must be an error, and GET makes it one.
    meta = meta or call('GET', name)
    if meta then
      local key = sub(name, #prefix + 1)
      reply[last + 1], reply[last + 2], last = key, meta, last + 2
      local size = with_sizes and redis.pcall('MEMORY', 'USAGE', key)
      if type(size) == 'number' then reply[last + 1], last = size, last + 1 end
    end
  end
end
return reply
