// MD5 (RFC 1321), for ketama's points and the "md5" key hash. The function runs on the data path
// and most keys fit one block, so it has no streaming interface and allocates nothing.
//
// Quorate does not use MD5 for security.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace quorate::ring {

/// The digest as the four words A, B, C, D, which is the form that ketama needs. The usual 16 bytes
/// are these words in little-endian order.
using Md5Words = std::array<uint32_t, 4>;

Md5Words md5(std::string_view text);

}  // namespace quorate::ring
