-- Prelude of put and locking, which write a batch of keys, each as if it had come alone.
-- KEYS: fence. ARGV: incarnation, T:S, the count, the lowest C; per write its slot; per write its
-- slot and "T:S|C"; per write the data key, the value, the meta key and "aT:S:C|…". C rises from
-- write to write.
--
-- The written keys are not in KEYS: passing ARGV on unchanged halves the server's cost. Within a
-- term, no version is above the slot's highest counter. So if `all_new`, no version can be refused.
local ARGV, call, find, sub = ARGV, redis.call, string.find, string.sub
local term, count, first = ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local fence = call('HMGET', KEYS[1], 'i', unpack(ARGV, 5, 4 + count))
if fence[1] ~= ARGV[1] then return {'NOFENCE'} end
local installed, from = term .. '|', #term + 2
local all_new = true
for i = 2, count + 1 do
  local held = fence[i]
  if not held or find(held, installed, 1, true) ~= 1 or tonumber(sub(held, from)) >= first then
    all_new = false
    break
  end
end
