-- The usual miss: the key has neither a value nor a record. This does what grant() of lease.lua
-- does then, with far less work. lease.lua follows in the same script, and takes every other case.
-- The arguments are those of lease.lua, for `miss`, `get` or `count`.
--
-- The sum is the costly part. So only one record in 17 is counted, by the clock's microseconds, with
-- 17 times its size. 17 divides no step of a coarse clock. While the sum is full, each is counted.
--
-- The times are formatted here, because the server is slow to format a number of Lua.
do
  -- Returns true if it has counted the miss. Otherwise it has changed nothing.
  local function grant_first()
    local call, format, key = redis.call, string.format, KEYS[1]
    local record = '~q:lease:' .. key
    if #key > 1024 or key:find('~q:sum', -6, true) or call('EXISTS', key, record) > 0 then return end
    local clock, timeout, length = call('TIME'), ARGV[1] + 0, ARGV[3]:byte(2)
    local now = clock[1] * 1000 + clock[2] / 1000
    now = now - now % 1
    local ends, wait = format('%d', now + timeout), format('%d', now + ARGV[2])
    -- On a server of 32 bits, %d cuts the number.
    if #ends < 13 then return end
    local sum = length and '~q:lease:' .. key:sub(1, length) .. '~q:sum'
    local weight = sum and ((call('HGET', sum, 'full') or 0) + 0 > now and 1 or 17)
    if sum and clock[2] % weight == 0 and (tonumber(redis.pcall('DBSIZE')) or 8192) >= 8192 then
      local paid, size = format('%d', now + timeout + -now % timeout), weight * (#key + 256)
      local own, others, text = size, 0, ''
      for at, bytes in (call('HGET', sum, 'sizes') or ''):gmatch('(%d+) (%d+)') do
        if at == paid then own = own + bytes
        elseif at + 0 > now then others, text = others + bytes, text .. at .. ' ' .. bytes .. ' ' end
      end
      if own + others > 8 * 2 ^ 20 then return end
      call('HSET', sum, 'sizes', format('%s%s %d ', text, paid, own))
      if own == size then call('PEXPIREAT', sum, math.max(paid, now + call('PTTL', sum))) end
      call('HSET', record, 'paid', paid, 'size', size)
    end
    call('HSET', record, 'count', '1', 'busy', '1', 'ends', ends, 'wait', wait)
    call('PEXPIREAT', record, ends)
    return true
  end
  local ok, result = pcall(grant_first)
  if not ok then return type(result) == 'table' and result or {err = result} end
  if result then return false end
end
