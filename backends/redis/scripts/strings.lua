-- The beginning of batch.lua: compares the generation, and ends a batch that has only strings.
-- KEYS: fence. ARGV: incarnation, generation, the number of strings, the shapes, the slots, a count,
-- so many slots, so many "T:S|", and the writes.
--
-- The proxy names a generation only if this server has no newer version of any key, and if each slot
-- had the write's term at that generation (proxy/quorum/fence_cache.h). It lists the slots whose term
-- it does not know. The written keys are not in KEYS: passing ARGV on unchanged halves the cost.
local ARGV, call, find = ARGV, redis.call, string.find
local strings, shapes, listed = ARGV[3] + 0, ARGV[4], ARGV[6] + 0
local from, is_current = 7 + 2 * listed, ARGV[2] ~= ''
if is_current then
  local fence = call('HMGET', KEYS[1], 'i', 'n', unpack(ARGV, 7, 6 + listed))
  is_current = fence[1] == ARGV[1] and (fence[2] or '0') == ARGV[2]
  for i = 1, listed do
    is_current = is_current and find(fence[i + 2] or '', ARGV[6 + listed + i], 1, true) == 1
  end
  if is_current and #shapes == 2 * strings then
    call('MSET', unpack(ARGV, from))
    return 'OK'
  end
end
