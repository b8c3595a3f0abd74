-- Runs one command for all replicas, such as SPOP. ARGV: as in delta, with the reply N or 2.
if ARGV[8] == 'N' then redis.setresp(3) end
local reply = redis.pcall(unpack(ARGV, 9))
if type(reply) == 'table' and reply.err then return {'ERR', reply.err} end
redis.setresp(2)
if reply == false then reply = nil end
note(reply, unpack(ARGV, 9))
local record = recorded(reply)
if record ~= '' then return conclude(ARGV[6], record, '') end
local answer = conclude(ARGV[6], '', '', reply)
redis.setresp(3)
return answer
