-- Prelude of delta, single, run and replay. Checks that the key has the expected base version.
-- ARGV: …, base, expiry, Delta::largest_whole. A tag may follow the base (request_tag.h).
local base_version, request_tag = string.match(ARGV[5], '^([%d:]*)(.*)')
if current ~= base_version then return {'NEED', current} end
local kind = meta and string.sub(meta, #current + 3, #current + 3) or '-'
if (kind == '-') ~= (redis.call('TYPE', KEYS[3]).ok == 'none') then return {'TORN', current} end
-- Raises the server's own error if it denies the command. A denial after the client's write would
-- leave that write under the old version, and the owner would send it again.
local function require_right(...)
  if not redis.acl_check_cmd(...) then redis.call(...) end
end
require_right('SET', KEYS[2], '')
-- Returns true if the server knows the command ARGV[first..last], and lets the proxy run it.
local function is_allowed(first, last)
  local is_known, allowed = pcall(redis.acl_check_cmd, unpack(ARGV, first, last))
  return is_known and allowed
end
local function commit(expiry, record)
  local now = letters[redis.call('TYPE', KEYS[3]).ok] or '-'
  if now == '-' then expiry = '0' end
  local text = 'a' .. version .. '|' .. now .. '|' .. expiry .. '|' .. request_tag .. record
  write_meta(text)
  return text
end
