-- KEYS: fence, staging. ARGV: …, T:S, the configuration in which this server joined the slot.
local t, s = numbers(fence_term)
local next_t, next_s = numbers(ARGV[3])
if next_t < t or (next_t == t and next_s < s) then return {'STALE', fence_term} end
local function with_locked_keys(reply)
  for _, name in ipairs(redis.call('SMEMBERS', locks)) do
    if is_locked(redis.call('GET', '~q:m:' .. name)) then
      reply[#reply + 1] = name
    else
      redis.call('SREM', locks, name)  -- a batch has overwritten the meta of a replica that lagged
    end
  end
  return reply
end
if next_t == t and next_s == s then return with_locked_keys({'DUP', high, watermark}) end
-- The previous owner's copy is dropped first. A delete needs no memory, so a full server still
-- installs the term. A slot without an owner could never free memory.
if redis.call('HDEL', KEYS[1], 'c' .. slot) == 1 then redis.call('UNLINK', KEYS[2]) end
redis.call('HSET', KEYS[1], slot, ARGV[3] .. '|0', 'n', next_generation())
-- A watermark from before this server joined the slot does not cover the writes that it missed.
if math.floor(t / 65536) < tonumber(ARGV[4]) then
  redis.call('HDEL', KEYS[1], 'g' .. slot)
  watermark = '0:0:0'
end
return with_locked_keys({'OK', high, watermark})
