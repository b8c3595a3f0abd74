-- Drops a tombstone at or below the slot's GC watermark, unless it is locked. ARGV: …, T:S.
if fence_term ~= ARGV[3] then return {'STALE', fence_term} end
local meta = redis.call('GET', KEYS[2])
if not meta then return {'OK'} end
local current, kind = string.match(meta, '^a([%d:]+)|(.)')
local t, s, c = numbers(watermark)
if kind ~= '-' or is_locked(meta) or below(t, s, c, current) then return {'NEED', current} end
redis.call('DEL', KEYS[2])
return {'OK'}
