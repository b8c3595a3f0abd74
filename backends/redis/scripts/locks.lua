-- Prelude of the scripts that write or drop metas, and of install. The set `locks` names the slot's
-- locked keys (lock_mark.h), so that a new owner knows which keys it may not overwrite blindly.
local locks = '~q:l:' .. slot
local function is_locked(meta) return meta and string.find(meta, '^[^|]*|.|%d+|L') end
