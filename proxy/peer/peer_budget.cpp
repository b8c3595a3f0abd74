#include "proxy/peer/peer_budget.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/observers/observer_credential.h"

namespace quorate::peer {

PeerBudget::Holders& PeerBudget::holders_of_restricted(uint64_t connection) {
  const auto found = credentials_.find(connection);
  return found != credentials_.end() ? restricted_[found->second] : restricted_[""];
}

void PeerBudget::set(uint64_t connection, size_t bytes, bool restricted) {
  Holders& holders = restricted ? holders_of_restricted(connection) : members_;
  const size_t former = std::exchange(holders.bytes[connection], bytes);
  holders.sum = holders.sum - former + bytes;
  if (restricted) restricted_sum_ = restricted_sum_ - former + bytes;
}

bool PeerBudget::admit(uint64_t connection, const std::string& credential, size_t credentials) {
  if (!cluster::has_room_for_credential(kMaxRestrictedConnections, credentials_.size(),
                                        restricted_[credential].bytes.size(), credentials)) {
    return false;
  }
  const size_t bytes = release(connection);
  credentials_[connection] = credential;
  set(connection, bytes, true);
  return true;
}

size_t PeerBudget::release(uint64_t connection) {
  const auto take_from = [connection](Holders& holders) {
    const auto node = holders.bytes.extract(connection);
    const size_t bytes = node ? node.mapped() : 0;
    holders.sum -= bytes;
    return bytes;
  };
  const size_t restricted = take_from(holders_of_restricted(connection));
  restricted_sum_ -= restricted;
  return restricted + take_from(members_);
}

void PeerBudget::remove(uint64_t connection) {
  release(connection);
  credentials_.erase(connection);
}

std::optional<uint64_t> PeerBudget::to_close(size_t max_memory) const {
  const size_t max = std::min(kMaxHeldBytes, max_memory / 3);
  if (members_.sum + restricted_sum_ <= max) return std::nullopt;
  // Close a connection of the group that exceeds its share. So restricted peers cannot displace a
  // member's largest message, and members cannot displace ordinary observers.
  const Holders* holders = &members_;
  if (restricted_sum_ > std::min((kMaxHeldBytes - kMaxMessageBytes) / 2, max / 4)) {
    // The credential that holds most goes first, however small each of its connections is.
    const auto sum_of = [](const auto& one) { return one.second.sum; };
    holders = &std::ranges::max_element(restricted_, {}, sum_of)->second;
  }
  return std::ranges::max_element(holders->bytes, {}, [](const auto& one) { return one.second; })
      ->first;
}

}  // namespace quorate::peer
