#include "proxy/peer/peer_budget.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "consensus/cluster/observers/observer_credential.h"

namespace quorate::peer {

void PeerBudget::set(uint64_t connection, size_t bytes, bool restricted) {
  Holders& holders = restricted ? restricted_ : members_;
  holders.sum -= std::exchange(holders.bytes[connection], bytes);
  holders.sum += bytes;
}

bool PeerBudget::admit(uint64_t connection, const std::string& credential, size_t credentials) {
  size_t& own = connections_[credential];
  if (!cluster::has_room_for_credential(kMaxRestrictedConnections, credentials_.size(), own,
                                        credentials)) {
    return false;
  }
  ++own;
  credentials_[connection] = credential;
  return true;
}

void PeerBudget::remove(uint64_t connection) {
  if (const auto node = credentials_.extract(connection)) --connections_.at(node.mapped());
  for (Holders* holders : {&members_, &restricted_}) {
    if (const auto node = holders->bytes.extract(connection)) holders->sum -= node.mapped();
  }
}

std::optional<uint64_t> PeerBudget::to_close(size_t max_memory) const {
  const size_t max = std::min(kMaxHeldBytes, max_memory / 3);
  if (members_.sum + restricted_.sum <= max) return std::nullopt;
  // Close a connection of the group that exceeds its share. So restricted peers cannot displace a
  // member's largest message, and members cannot displace ordinary observers.
  const bool restricted_hold_much =
      restricted_.sum > std::min((kMaxHeldBytes - kMaxMessageBytes) / 2, max / 4);
  const Holders& holders = restricted_hold_much ? restricted_ : members_;
  // The credential that holds most goes first, however small each of its connections is.
  const auto credential_of = [this](uint64_t connection) {
    const auto found = credentials_.find(connection);
    return found != credentials_.end() ? std::string_view(found->second) : std::string_view();
  };
  std::map<std::string_view, size_t> sums;
  for (const auto& [connection, bytes] : holders.bytes) sums[credential_of(connection)] += bytes;
  const auto rank = [&](const auto& one) {
    return std::pair(sums.at(credential_of(one.first)), one.second);
  };
  return std::ranges::max_element(holders.bytes, {}, rank)->first;
}

}  // namespace quorate::peer
