-- Prelude of install and raisefloor. Reads the slot's GC watermark.
local watermark = redis.call('HGET', KEYS[1], 'g' .. slot) or '0:0:0'
