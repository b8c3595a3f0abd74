// For the tests that compare quorate with libmemcached. quorate hashes as libmemcached does on x86.
// On ARM, libmemcached has an unsigned char, and hashes the bytes from 0x80 on differently.
#pragma once

#include <string>

namespace quorate::ring {

/// Returns `key` on x86, and elsewhere `key` without the high bit of each byte.
inline std::string portable_key(std::string key) {
#ifndef __x86_64__
  for (char& byte : key) byte &= 0x7f;
#endif
  return key;
}

}  // namespace quorate::ring
