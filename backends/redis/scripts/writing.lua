-- Prelude of full, delta, run and adopt. Checks that this version may be written. Every step that
-- can fail comes before the first write, and the meta is written last. ARGV: …, T:S, C.
local term = ARGV[3]
if floor ~= term then return {'STALE', floor} end  -- equality: a higher term is installed first
local version = term .. ':' .. ARGV[4]
local meta = redis.call('GET', KEYS[2])
local refused, current = refusal(term, ARGV[4], meta, high)
if refused then return refused end
local function raise_high_water()
  if tonumber(ARGV[4]) > tonumber(high) then
    redis.call('HSET', KEYS[1], slot, term .. '|' .. ARGV[4])
  end
end
