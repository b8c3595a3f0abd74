// The first bytes of a key, which a session keeps for the workload (relay/workload/).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace quorate::session {

struct KeyStart {
  uint8_t size = 0;
  std::array<char, 65> bytes{};  ///< as many as relay::pattern_of() reads

  void assign(std::string_view key) {
    size = static_cast<uint8_t>(key.copy(bytes.data(), bytes.size()));
  }
  std::string_view view() const { return {bytes.data(), size}; }
};

/// The first key of a transaction. All later keys must be on its server.
struct FirstKey {
  uint64_t call = 0;  ///< see Workload::begin_call(); 0 before the first key
  uint64_t hash = 0;
  uint64_t tag_hash = 0;  ///< of the part that the ring hashes
  uint32_t needs = 0;     ///< the relay::Needs of the queued commands that show no key
  KeyStart start{};
};

}  // namespace quorate::session
