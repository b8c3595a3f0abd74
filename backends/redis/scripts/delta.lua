-- ARGV: …, T:S, C, base, expiry, size, reply (N as it is, 2 typed by RESP2, V GET, F HGET), command…
-- Without a command only the expiry changes.
local reply
if #ARGV > 8 then
  if ARGV[8] == 'N' then redis.setresp(3) end
  reply = redis.pcall(unpack(ARGV, 9))
  if type(reply) == 'table' and reply.err then return {'ERR', reply.err} end
  redis.setresp(2)
  if ARGV[8] == 'V' then
    reply = redis.call('GET', KEYS[3])
  elseif ARGV[8] == 'F' then
    reply = redis.call('HGET', KEYS[3], ARGV[11])
  end
  if reply == false then reply = nil end
end
local record
if ARGV[8] == 'V' or ARGV[8] == 'F' then
  record = ':' .. reply
elseif #ARGV == 8 then
  redis.call('HDEL', KEYS[1], '-')  -- there is none; but it needs no memory, and so nor does the rest
  record = ':1'
else
  record = recorded(reply)
end
local text = commit(ARGV[6], record)
if record ~= '' then return {'OK', text} end
redis.setresp(3)
return {'OK', text, reply}
