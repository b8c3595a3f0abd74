// The script by which `pool reencrypt` replaces values in a hash. It compares each field on its
// own, because WATCH would never succeed on a hash that clients write all the time.
//
// After QUORATE RAW, a proxy serves exactly this script on a listed key, and converts its values.
#pragma once

#include <string_view>

namespace quorate::redis {

/// ARGV[1] is 1 if fields can expire. Then each field has three words: its name, its new value, and
/// the SHA-1 of the value that it must still have. Returns the number of replaced values. A field
/// in its last millisecond is left alone: HPEXPIREAT would delete it, and make no `hexpired` event.
inline constexpr std::string_view kReplaceFields =
    "local count = 0 "
    "for i = 2, #ARGV, 3 do "
    "local old = redis.call('HGET', KEYS[1], ARGV[i]) "
    "if old and redis.sha1hex(old) == ARGV[i + 2] and not (ARGV[1] == '1' and "
    "redis.call('HPTTL', KEYS[1], 'FIELDS', 1, ARGV[i])[1] == 0) then "
    "local ends = ARGV[1] == '1' and "
    "redis.call('HPEXPIRETIME', KEYS[1], 'FIELDS', 1, ARGV[i])[1] or -1 "
    "redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1]) "
    "if ends > 0 then redis.call('HPEXPIREAT', KEYS[1], ends, 'FIELDS', 1, ARGV[i]) end "
    "count = count + 1 "
    "end end "
    "return count";

}  // namespace quorate::redis
