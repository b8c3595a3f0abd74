-- Prelude of install and raisegeneration.
local function next_generation()
  return string.format('%d', (tonumber(redis.call('HGET', KEYS[1], 'n')) or 0) + 1)
end
