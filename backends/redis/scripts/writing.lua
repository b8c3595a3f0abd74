-- Prelude of full, delta, run and adopt. Checks that this version may be written. Every step that
-- can fail comes before the first write, and the meta is written last. ARGV: …, T:S, C.
local term = ARGV[3]
-- The terms must be equal: a higher term is installed first.
if fence_term ~= term then return {'STALE', fence_term} end
local version = term .. ':' .. ARGV[4]
local meta = redis.call('GET', KEYS[2])
local refused, current = refusal(term, ARGV[4], meta, high)
if refused then return refused end
local was_locked = is_locked(meta)
-- The end of a lock must not be refused. This write changes nothing and needs no memory, and after
-- it the server refuses no write of the script.
if was_locked then redis.call('HDEL', KEYS[1], '-') end
local function write_meta(text)
  redis.call('SET', KEYS[2], text)
  if is_locked(text) then
    redis.call('SADD', locks, KEYS[3])
  elseif was_locked then
    redis.call('SREM', locks, KEYS[3])
  end
  if tonumber(ARGV[4]) > tonumber(high) then
    redis.call('HSET', KEYS[1], slot, term .. '|' .. ARGV[4])
  end
end
