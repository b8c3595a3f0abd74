#include "proxy/redis/quorum/quorum_links.h"

#include <algorithm>

namespace quorate::redis {

namespace {

/// A replica that is silent for this long gets no new requests while a majority of others answers.
constexpr base::Duration kSilentReplica = std::chrono::milliseconds(500);

/// Returns true if the pool's coordinator should continue without this replica, although its
/// busy_timeout is not over.
bool skips_replica(Core& relay, const link::Link& link) {
  const base::Instant long_ago = relay.turn.now() - kSilentReplica;
  if (link.pendings().empty() || link.pendings().front().arrival > long_ago) return false;
  const PoolPlan& plan = *relay.backends.pool_of(link).plan;
  // A faulty server may send single bytes, so that it is never silent.
  const auto is_answering = [&](const link::Link& one) {
    if (!plan.distrusts_backends()) return one.silent_since() > long_ago;
    return one.pendings().empty() || one.pendings().front().arrival > long_ago;
  };
  if (is_answering(link)) return false;
  const auto answering = std::ranges::count_if(plan.nodes, [&](cluster::BackendId id) {
    link::Backend& other = relay.backends[id];
    return other.available() && is_answering(other.main_link(link.flavor(), 0));
  });
  return plan.replica_table != nullptr && answering > plan.replica_table->replicas() / 2;
}

}  // namespace

bool is_quorum_link(Core& relay, const link::Link& link) {
  return link.kind() == link::LinkKind::kMain && link.flavor() == link::Flavor::kResp3 &&
         relay.backends.pool_of(link).plan->is_quorum();
}

link::Link* quorum_link(Core& relay, link::Backend& backend) {
  if (!backend.available()) return nullptr;
  link::Link& link = backend.main_link(link::Flavor::kResp3, 0);
  if (!relay.backends.ensure_open(link)) return nullptr;
  return link.has_room() && !skips_replica(relay, link) ? &link : nullptr;
}

void send_on_quorum_link(Core& relay, const Receiver& receiver, link::Link& link,
                         std::string_view bytes, base::SlabId owner, uint32_t replies) {
  const link::Pending pending{.owner = owner, .arrival = relay.turn.now(), .is_write = true};
  relay.requests.send(link, bytes, receiver, pending);
  // Every Pending ends at the last byte, so no command counts as sent before all commands are sent.
  for (; replies > 1; --replies) relay.requests.expect(link, receiver, pending);
}

void renew_quorum_link(Core& relay, cluster::BackendId backend, uint64_t opening) {
  link::Link* broken = nullptr;
  relay.backends[backend].for_each_link([&](link::Link& link) {
    if (link.opening() == opening) broken = &link;
  });
  if (broken != nullptr) relay.closer.drop(*broken, relay::LinkLoss::kProtocol);
}

}  // namespace quorate::redis
