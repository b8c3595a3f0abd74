// The keys that hold the records of transactions in a quorum pool. They all belong to one slot,
// whose owner is the pool's transaction coordinator.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::cluster {

inline constexpr std::string_view kRecordPrefix = "~q:t:";
inline constexpr uint16_t kTransactionSlot = 0;

constexpr bool is_record_key(std::string_view key) {
  return key.starts_with('~') && key.starts_with(kRecordPrefix);  // the first test is cheaper
}

}  // namespace quorate::cluster
