-- Raises the generation, so that a batch from a cut connection is checked key by key.
local generation = next_generation()
redis.call('HDEL', KEYS[1], '-')  -- first: it changes nothing, and needs no memory
redis.call('HSET', KEYS[1], 'n', generation)
return {'OK'}
