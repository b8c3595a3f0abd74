-- Prelude of install, raisefloor and forget. Reads the floor up to which blank means deleted.
local forgotten = redis.call('HGET', KEYS[1], 'g' .. slot) or '0:0:0'
