-- The slow path after putnew: some versions may be old, so each write is checked separately.
local answers = {}
for i = 1, count do
  local slot, raised = ARGV[3 + count + i * 2], ARGV[4 + count + i * 2]
  local data, value, name, text = unpack(ARGV, 1 + count * 3 + i * 4, 4 + count * 3 + i * 4)
  local held = redis.call('HGET', KEYS[1], slot) or '0:0|0'
  local floor, high = string.match(held, '^([^|]*)|(.*)')
  local counter = sub(raised, from)
  local answer
  if floor ~= term then
    answer = {'STALE', floor}
  else
    answer = refusal(term, counter, redis.call('GET', name), high)
  end
  if not answer then
    local set = redis.pcall('MSET', data, value, name, text)
    if set.err then
      answer = {'ERR', set.err}
    else
      if tonumber(counter) > tonumber(high) then redis.call('HSET', KEYS[1], slot, raised) end
      answer = {'OK'}
    end
  end
  answers[i] = answer
end
return answers
