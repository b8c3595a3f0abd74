-- The slow path after lockingnew: a version or a base does not fit, or the server refuses writes.
local function write(i)
  local key, value, name, text = write_at(i)
  local refused
  if are_locks then refused = store(i, name, text) else refused = store(i, key, value, name, text) end
  if not refused then call(name_command, '~q:l:' .. ARGV[4 + i], key) end
  return refused or {'OK'}
end
-- The keys that are not locked go first, because a full server refuses only a script's first write.
local locked = {}
for i = 1, count do
  local key, base, name = write_at(i)
  local meta = call('GET', name)
  local refused, current = check(i, meta)
  if refused then
    answers[i] = refused
  elseif are_locks and find(meta or 'a0:0:0|-', base, 1, true) ~= 1 then
    answers[i] = {'NEED', current}
  elseif are_locks and (sub(base, -1) ~= '-') ~= (call('EXISTS', key) == 1) then
    answers[i] = {'TORN', current}
  elseif meta and find(meta, lock_pattern) then
    locked[#locked + 1] = i
  else
    answers[i] = write(i)
  end
end
if locked[1] then redis.pcall('HDEL', KEYS[1], '-') end  -- changes nothing, and needs no memory
for _, i in ipairs(locked) do answers[i] = write(i) end
return answers
