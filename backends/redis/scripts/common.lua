-- Prelude of every script about one slot. Checks the incarnation, and reads the slot's fence.
-- KEYS: fence, meta, data. ARGV: slot, incarnation, then the script's own.
local slot = ARGV[1]
local fence = redis.call('HMGET', KEYS[1], 'i', slot)
if fence[1] ~= ARGV[2] then return {'NOFENCE'} end
-- The installed term, "T:S", and its high water.
local fence_term, high = string.match(fence[2] or '0:0|0', '^([^|]*)|(.*)')
