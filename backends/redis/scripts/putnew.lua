-- The fast path of put: writes whole strings without reading their metas.
if all_new then
  call('MSET', unpack(ARGV, 5 + count * 3, 4 + count * 7))
  call('HSET', KEYS[1], unpack(ARGV, 5 + count, 4 + count * 3))
  return 'OK'
end
