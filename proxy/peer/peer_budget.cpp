#include "proxy/peer/peer_budget.h"

#include <algorithm>
#include <utility>

namespace quorate::peer {

void PeerBudget::set(uint64_t connection, size_t bytes, bool restricted) {
  Holders& holders = restricted ? restricted_ : members_;
  holders.sum -= std::exchange(holders.bytes[connection], bytes);
  holders.sum += bytes;
}

void PeerBudget::remove(uint64_t connection) {
  for (Holders* holders : {&members_, &restricted_}) {
    if (const auto node = holders->bytes.extract(connection)) holders->sum -= node.mapped();
  }
}

std::optional<uint64_t> PeerBudget::to_close(size_t max_memory) const {
  if (restricted_.bytes.size() > kMaxRestrictedConnections) {
    return restricted_.bytes.rbegin()->first;
  }
  const size_t max = std::min(kMaxHeldBytes, max_memory / 3);
  if (members_.sum + restricted_.sum <= max) return std::nullopt;
  // Close a connection of the group that exceeds its share. So restricted peers cannot displace a
  // member's largest message, and members cannot displace ordinary observers.
  const bool restricted_hold_much =
      restricted_.sum > std::min((kMaxHeldBytes - kMaxMessageBytes) / 2, max / 4);
  const Holders& holders = restricted_hold_much ? restricted_ : members_;
  return std::ranges::max_element(holders.bytes, {}, [](const auto& one) { return one.second; })
      ->first;
}

}  // namespace quorate::peer
