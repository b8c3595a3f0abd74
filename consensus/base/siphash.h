// SipHash-2-4 (Aumasson and Bernstein, 2012): a MAC for short messages. The pure parts of the
// cluster use it, because they link no cryptographic library.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::base {

/// The two halves of the key are the paper's k0 and k1.
uint64_t siphash(uint64_t key_low, uint64_t key_high, std::string_view message);

}  // namespace quorate::base
