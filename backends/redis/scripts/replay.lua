-- Repeats the effects that the runner of a change has noted (effects.lua). ARGV: …, T:S, C, base,
-- expiry, 0, the recorded reply, the runner's measure() before and after, and per command its
-- number of words and the words.
if measure() ~= ARGV[9] then return {'NEED', current} end
-- The value is now neither the base nor the result. A meta without its value is nobody's base, and
-- still tells which version this replica has accepted (proxy/quorum/repair/reconciler.h).
local function drop_value()
  redis.call('UNLINK', key)
  return {'TORN', current}
end
-- All other replicas may share a refusal, and must not all drop their values for it.
local i = 11
while i <= #ARGV do
  local last = i + tonumber(ARGV[i])
  if not is_allowed(i + 1, last) then return {'NEED', current} end
  i = last + 1
end
i = 11
while i <= #ARGV do
  local last = i + tonumber(ARGV[i])
  local reply = redis.pcall(unpack(ARGV, i + 1, last))
  if type(reply) == 'table' and reply.err then
    if is_nack(reply.err) then return {'ERR', reply.err} end
    return i == 11 and {'NEED', current} or drop_value()
  end
  i = last + 1
end
if measure() ~= ARGV[10] then return drop_value() end
return {'OK', commit(ARGV[6], ARGV[8])}
