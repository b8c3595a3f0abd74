-- ARGV: …, T:S, C, base, expiry, size, reply (N as it is, 2 typed by RESP2, V GET, F HGET), command…
-- Without a command only the expiry changes, and a mark to record may stand in place of the reply.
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
  record = #ARGV[8] > 1 and ARGV[8] or ':1'
  -- There is no such field; but the write needs no memory, and so nor does the rest. A full server
  -- refuses only a new lock, because it could not refuse the transaction later.
  if string.sub(record, 1, 1) ~= 'L' then redis.call('HDEL', KEYS[1], '-') end
else
  record = recorded(reply)
end
local text = commit(ARGV[6], record)
if record ~= '' then return {'OK', text} end
redis.setresp(3)
return {'OK', text, reply}
