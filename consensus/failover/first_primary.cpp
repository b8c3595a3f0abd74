#include "consensus/failover/first_primary.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/data_order.h"
#include "consensus/failover/promotion.h"

namespace quorate::failover {
namespace {

/// Compares two servers that the map knows nothing about. Only a mark makes data newer. The number
/// of keys proves nothing: see is_unordered().
bool has_newer_data(const ServerState& one, const ServerState& other) {
  if (one.view != other.view || one.view == 0) return one.view > other.view;
  if (one.replid == other.replid && one.is_replica != other.is_replica) return other.is_replica;
  // A replica keeps its expired keys, so their number must not put it before its primary.
  const auto rank = [](const ServerState& seen, const ServerState& rival) {
    const bool has_all = contains(seen, rival);
    return std::tuple(has_all, compare_sequences(seen, rival), has_all && !seen.is_replica,
                      seen.keys);
  };
  return rank(one, other) > rank(other, one);
}

/// Returns true if `seen` is a replica that names `backend` as its primary.
bool follows(const ServerState& seen, const cluster::Backend& backend) {
  return seen.is_replica &&
         (seen.source == backend.spec.address || seen.source == backend.spec.replicate_from);
}

/// Returns true if `seen` may have writes that `best` lacks. The promotion replaces the mark of
/// `best`, so this is decided before.
bool may_differ(const ServerState& seen, const ServerState& best) {
  return &seen != &best && seen.view != 0 && seen.keys != 0 &&
         seen.mark.origin == best.mark.origin && !contains(best, seen);
}

/// Returns true if nothing in the data shows that `best` is newer than `seen`, or the same.
bool is_unordered(const ServerState& seen, const ServerState& best) {
  const bool is_its_replica = seen.is_replica && seen.replid == best.replid;
  return may_differ(seen, best) && seen.view == best.view && !is_its_replica &&
         compare_sequences(best, seen) <= 0;
}

/// Returns the server that takes over from an empty first primary, or no server.
cluster::BackendSerial find_successor(const ShardServers& servers,
                                      const std::vector<cluster::BackendSerial>& unverified) {
  const bool is_adoption = std::ranges::any_of(unverified, [&](cluster::BackendSerial one) {
    return static_cast<bool>(servers.map().backends.at(one).adopted);
  });
  cluster::BackendSerial best{};
  for (const cluster::BackendSerial backend : unverified) {
    const ServerState* seen = servers.seen(backend);
    const bool is_silent = seen == nullptr || seen->is_loading;
    if (is_silent && is_adoption && !servers.map().backends.at(backend).by_operator) return {};
    if (is_silent || seen->is_foreign || seen->is_replica || refusal_for_promotion(*seen) ||
        refusal_for_twin(servers.map(), backend, *seen)) {
      continue;
    }
    if (best == cluster::BackendSerial{} || has_newer_data(*seen, *servers.seen(best)))
      best = backend;
  }
  if (!is_adoption || best == cluster::BackendSerial{}) return best;
  const bool is_guess = std::ranges::any_of(unverified, [&](cluster::BackendSerial one) {
    const ServerState* seen = servers.seen(one);
    return seen != nullptr && !servers.map().backends.at(one).by_operator &&
           is_unordered(*seen, *servers.seen(best));
  });
  return is_guess ? cluster::BackendSerial{} : best;
}

/// Returns the origin of the data that `pool adopt` has given to a new shard, or no origin.
cluster::Origin adopted_origin(const ShardServers& servers) {
  for (const cluster::BackendSerial backend : servers.backends()) {
    const cluster::Origin& adopted = servers.map().backends.at(backend).adopted;
    if (adopted && servers.shard().is_new) return adopted;
  }
  return {};
}

/// Returns true while a server that cannot be compared may have a newer copy of the adopted data.
bool waits_for_adopted_copy(const ShardServers& servers, Election& election) {
  const cluster::Origin adopted = adopted_origin(servers);
  if (!adopted) return false;
  return std::ranges::any_of(servers.backends(), [&](cluster::BackendSerial backend) {
    if (servers.map().backends.at(backend).by_operator) return false;
    if (const ServerState* seen = servers.seen(backend)) {
      return seen->is_foreign && seen->mark.origin == adopted;  // its own report says what to do
    }
    if (!servers.poll_status(backend).miss) return true;  // a new server was not asked yet
    election.block(backend,
                   "does not answer, and may have newer keys than the other adopted servers: the "
                   "shard waits until it answers, or is removed");
    return true;
  });
}

/// Returns true while the operator must choose between `best` and another adopted copy.
bool waits_for_choice(const ShardServers& servers, Election& election,
                      cluster::BackendSerial best) {
  if (!adopted_origin(servers)) return false;
  const std::string& name = servers.map().backends.at(best).spec.name;
  bool waits = false;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || servers.map().backends.at(backend).by_operator ||
        !is_unordered(*seen, *servers.seen(best))) {
      continue;
    }
    election.block(backend, "may differ from " + name +
                                ", and the shard waits because nothing shows which copy is right: "
                                "to serve this one, empty the other; otherwise " +
                                advice_to_empty(*seen));
    waits = true;
  }
  return waits;
}

/// Returns the server with the best data. REQUIRES: the shard's first server was seen.
cluster::BackendSerial best_first_primary(const ShardServers& servers, bool needs_keys) {
  const cluster::Shard& shard = servers.shard();
  const ServerState& named = *servers.seen(shard.primary.backend);
  // The servers may have been a shard of another group, or a primary and its replica.
  cluster::BackendSerial backend = shard.primary.backend;
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other);
    if (seen == nullptr || other == shard.primary.backend || seen->is_foreign) continue;
    if (seen->is_replica && (seen->view == 0 || !seen->settings.is_ours)) continue;
    const ServerState& best = *servers.seen(backend);
    const bool is_source = best.is_replica && !seen->is_replica && best.replid == seen->replid;
    // Within a view, only its numbers can show that a replica is ahead of its own primary.
    const bool is_comparable =
        seen->view > best.view || seen->is_replica == best.is_replica ||
        (shard.is_new && (are_related(*seen, best) || compare_sequences(*seen, best) != 0 ||
                          !follows(*seen, servers.map().backends.at(backend))));
    const bool is_newer =
        is_comparable && has_newer_data(*seen, best) && (named.view != 0 || named.keys == 0);
    const bool is_fuller =
        needs_keys && best.keys == 0 && seen->keys != 0 && seen->view >= best.view;
    if (is_source || is_newer || is_fuller) backend = other;
  }
  return backend;
}

/// Returns why the server cannot be the first primary, or nullopt.
std::optional<std::string> refusal_to_open(const ServerState& seen, bool is_named) {
  if (seen.is_cluster) return refusal_for_role(seen);
  if (seen.hides_view && !seen.capabilities.refusal.empty()) return seen.capabilities.refusal;
  if (seen.is_replica && !seen.settings.is_ours) {
    return "is a replica of " + seen.source +
           ", so it cannot be the primary: name its primary first, or send it REPLICAOF NO ONE";
  }
  if (!is_named && !has_priority(seen)) return kLacksPriority;
  return std::nullopt;
}

/// Returns true if another server than the first has keys.
bool waits_for_keys(const ShardServers& servers, Election& election) {
  for (const cluster::BackendSerial backend : servers.backends()) {
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || seen->keys == 0 || backend == servers.shard().primary.backend) continue;
    if (seen->is_foreign) return true;  // its own report says what to do
    election.block(backend,
                   "has keys, so the empty server beside it does not become the primary; but it is "
                   "a replica of " +
                       seen->source + ": send it REPLICAOF NO ONE, or remove it");
    return true;
  }
  return false;
}

}  // namespace

void open_shard(ShardServers& servers, Election& election) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial first = shard.primary.backend;
  const ServerState* named = servers.seen(first);
  if (const PollStatus& poll_status = servers.poll_status(first);
      poll_status.miss && poll_status.miss != Miss::kRefused) {
    election.block(first, base::text_of(base::ErrorKind::kMissedPoll, {poll_status.why_missed}));
  }
  if (!election.has_seen_all(servers) || waits_for_adopted_copy(servers, election)) return;
  if (named == nullptr || named->is_foreign) return;
  if (!shard.is_new && named->is_replica && !named->settings.is_ours &&
      !named->settings.limits.is_read_only) {
    return election.block(
        first,
        "is a writable replica of " + named->source +
            ", so it may have writes of clients that its primary lacks: send it REPLICAOF NO ONE");
  }
  // Clients may be writing to the first server of a shard that is not new.
  const bool needs_keys = shard.is_new && !mutated(cluster::ShardMutation::kEmptyPrimaryOpens);
  const cluster::BackendSerial backend = best_first_primary(servers, needs_keys);
  const ServerState& best = *servers.seen(backend);
  if (auto words = refusal_to_open(best, backend == first))
    return election.block(backend, *std::move(words));
  if (needs_keys && !best.has_data() && waits_for_keys(servers, election)) return;
  if (waits_for_choice(servers, election, backend)) return;
  cluster::Shard next = shard;
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other);
    if (seen == nullptr ? shard.is_new : may_differ(*seen, best)) add_unverified(next, other);
  }
  if (next != shard) return servers.propose(std::move(next));
  promote(servers, backend, best);
}

void add_unverified(cluster::Shard& shard, cluster::BackendSerial backend) {
  if (!std::ranges::contains(shard.unverified, backend)) shard.unverified.push_back(backend);
}

void UnverifiedServers::step(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr) return;
  std::vector<cluster::BackendSerial> unverified;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const ServerState* seen = servers.seen(backend);
    const bool was_listed = std::ranges::contains(shard.unverified, backend);
    if (seen == nullptr || seen->is_loading) {
      if (was_listed) unverified.push_back(backend);
    } else if (seen->keys != 0 && seen->replid != primary->replid) {
      // The shard's view rises, and may later pass that of a server which has never joined it.
      const bool is_newer = seen->view > shard.view;
      // An earlier attempt to open the shard has marked these keys, perhaps at another address.
      const bool was_chosen = seen->view == 1 && !seen->is_replica && !are_related(*seen, *primary);
      // A restart of the server would remove the evidence of its own writes.
      if (was_listed || has_own_writes(shard, *primary, backend, *seen) ||
          ((is_newer || was_chosen) && shard.find_managed(backend) == nullptr)) {
        unverified.push_back(backend);
      }
    }
  }
  const bool is_provisional = shard.is_provisional && primary->keys == 0 && !unverified.empty();
  const auto full = is_provisional
                        ? std::ranges::find(unverified, find_successor(servers, unverified))
                        : unverified.end();
  if (full == unverified.end()) {
    full_seen_ = 0;
  } else {
    // Only a later poll shows that no client had written to the primary when this server came.
    if (full_seen_ == 0) full_seen_ = servers.tick();
    if (servers.sound_primary(full_seen_) == nullptr) return servers.hurry(shard.primary.backend);
  }
  const bool is_current = unverified == shard.unverified && is_provisional == shard.is_provisional;
  if (is_current && full == unverified.end()) return;
  cluster::Shard next = shard;
  next.is_provisional = is_provisional;
  if (full != unverified.end()) {
    // An unclean election goes on from here. It protects what clients write to the old primary
    // meanwhile.
    next.primary = {*full};
    next.replicas.clear();
    next.since = ++next.view;
    next.is_provisional = false;
    unverified.erase(full);
  }
  next.unverified = std::move(unverified);
  servers.propose(std::move(next));
}

}  // namespace quorate::failover
