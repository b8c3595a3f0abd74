-- Prelude of the slow paths of put and locking, which take the writes of a batch one by one.
local function write_at(i) return unpack(ARGV, 1 + count * 3 + i * 4, 4 + count * 3 + i * 4) end
local function counter_at(i) return sub(ARGV[4 + count + i * 2], from) end
-- Returns the refusal if write i may not replace `meta`, else nil and the current version.
local function check(i, meta)
  local fence_term, high = string.match(fence[i + 1] or '0:0|0', '^([^|]*)|(.*)')
  if fence_term ~= term then return {'STALE', fence_term} end
  return refusal(term, counter_at(i), meta, high)
end
-- Stores the given keys and values for write i. Returns the error, or nil.
local function store(i, ...)
  local problem, slot = redis.pcall('MSET', ...).err, ARGV[4 + i]
  if problem then return {'ERR', problem} end
  if tonumber(counter_at(i)) > tonumber(sub(call('HGET', KEYS[1], slot), from)) then
    call('HSET', KEYS[1], slot, installed .. counter_at(i))
  end
end
local answers = {}
