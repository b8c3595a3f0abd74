// CRC-32C (Castagnoli, as iSCSI, ext4 and LevelDB use it), eight bytes at a time ("slicing by 8",
// Kounavis and Berry 2005). Detects damage in records on disk and in snapshots on the wire. Bytes
// from an untrusted sender need a MAC instead.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::raft {

/// Returns the checksum of `bytes`. To continue a checksum, pass its value so far as `before`.
uint32_t crc32c(std::string_view bytes, uint32_t before = 0);

}  // namespace quorate::raft
