#include "consensus/failover/promotion.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/data_order.h"
#include "consensus/failover/in_sync_replicas.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/mark_judgment.h"

namespace quorate::failover {
namespace {

/// The time that the servers have to answer, and a replica to apply what it has received.
constexpr std::chrono::milliseconds kChoosingTime{300};
constexpr std::chrono::milliseconds kOffsetStableTime{50};
constexpr std::chrono::milliseconds kWhileChoosing{10};
constexpr const char* kNotPromotable =
    "has the newest data of its shard, but its replica-priority is 0: the shard waits for its "
    "primary, or until you run CONFIG SET replica-priority 100 here";

bool is_candidate(const cluster::ShardReplica& replica) {
  return replica.stage == cluster::ReplicaStage::kInSync ||
         mutated(cluster::ShardMutation::kPromoteJoiningReplica);
}

void propose_primary_term(ShardServers& servers, cluster::BackendSerial backend,
                          const ServerState& seen, uint32_t view) {
  cluster::Shard next = servers.shard();
  if (next.is_new && seen.keys == 0) {
    next.unverified.clear();
    std::ranges::copy_if(servers.backends(), std::back_inserter(next.unverified),
                         [&](cluster::BackendSerial one) { return one != backend; });
    next.is_provisional = !next.unverified.empty();
  }
  next.view = next.since = view;
  next.primary = {backend, seen.run_id};
  next.replicas.clear();
  next.failover_target = {};
  next.replid = next.mark_key ? seen.replid : "";
  // `none` manages no further server, but a later fence needs the process of a managed one.
  if (cluster::has_shard_replicas(servers.pool().spec.consistency) || next.find_managed(backend))
    begin_managing(servers, next, backend, seen);
  if (cluster::ManagedServer* known = next.find_managed(backend)) known->has_diverged = false;
  servers.propose(std::move(next));
}

/// Returns true if the replica `one` should rather be promoted than `other`. REQUIRES: both were
/// seen.
bool is_better(const ShardServers& servers, cluster::BackendSerial one,
               cluster::BackendSerial other) {
  // Offsets say nothing about a replica that has already been promoted, but its view does.
  const bool have_views = servers.seen(one)->view != 0 && servers.seen(other)->view != 0;
  const auto rank = [&](cluster::BackendSerial backend) {
    const ServerState& seen = *servers.seen(backend);
    // An older release comes first, because the other replicas can replicate from it.
    return std::tuple(servers.poll_status(backend).refusal.empty(), have_views ? seen.view : 0,
                      ~seen.settings.priority, seen.offset,
                      servers.state_of(backend) == cluster::BackendState::kUp,
                      ~seen.software.release);
  };
  return rank(one) > rank(other);
}

/// Returns true if only diverged replicas have keys, because the primary's process is gone and has
/// kept no files. A refused connection may also be a firewall's, so only `async`, which may lose
/// writes, believes it.
bool is_waiting_in_vain(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  const cluster::ManagedServer* known = shard.find_managed(primary);
  const cluster::PoolSpec& spec = servers.pool().spec;
  return servers.poll_status(primary).miss == Miss::kRefused && !servers.answers_others(primary) &&
         known != nullptr && !known->is_persistent &&
         spec.consistency == cluster::Consistency::kAsync &&
         std::ranges::count(spec.prefixes, cluster::Consistency::kAll,
                            &cluster::PrefixRule::consistency) == 0 &&
         std::ranges::none_of(shard.replicas, is_candidate) && has_diverged_copy(servers);
}

/// Returns why the shard must not begin again from the data of `best`, or nullopt. Only the servers
/// that were seen after `began` have been compared with `best`.
std::optional<std::string> doubt_about(const ShardServers& servers, const ServerState& best,
                                       LogicalTime began) {
  const cluster::Shard& shard = servers.shard();
  const cluster::Origin own = servers.mark(0, 0).origin;
  for (const auto& [serial, other] : servers.map().backends) {
    const cluster::DataMark& found = other.join_refusal.foreign;
    if (found.origin != own || found.view < shard.since || found.view <= best.view ||
        other.state == cluster::BackendState::kRemoved) {
      continue;
    }
    return "lacks the shard's newest data, which is at " + other.spec.address +
           ": the shard waits until the servers have their own addresses, or are adopted";
  }
  if (best.run_id == shard.primary.run_id) return std::nullopt;
  for (const cluster::BackendSerial other : servers.backends()) {
    const cluster::Backend& missed = servers.map().backends.at(other);
    const std::optional<Miss>& miss = servers.poll_status(other).miss;
    const cluster::ManagedServer* known = shard.find_managed(other);
    if (servers.seen(other, began) != nullptr || missed.by_operator || known == nullptr) continue;
    // A refused connection may also be a firewall's, and a resync leaves a file. Only `async`,
    // which may lose writes, takes such a server for empty.
    const bool runs = servers.answers_others(other);
    const bool has_files =
        (known->is_persistent || servers.pool().spec.consistency == cluster::Consistency::kAll) &&
        !mutated(cluster::ShardMutation::kIgnorePersistence);
    const bool may_have_data = runs || miss != Miss::kRefused || has_files;
    if (best.has_data() ? runs && best.view < shard.view : may_have_data) {
      return base::text_of(base::ErrorKind::kOtherMayHaveData,
                           {best.has_data() ? "with older data" : "empty", missed.spec.address});
    }
  }
  if (best.view != 0 || best.keys == 0) return std::nullopt;
  for (const cluster::BackendSerial other : servers.backends()) {
    const cluster::Backend& silent = servers.map().backends.at(other);
    if (!servers.poll_status(other).miss || silent.by_operator || !shard.find_managed(other))
      continue;
    return base::text_of(base::ErrorKind::kLacksMark, {silent.spec.address});
  }
  return std::nullopt;
}

void note_rollback(cluster::Shard& shard, uint32_t to_view, uint64_t keys) {
  const bool is_known = std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
    return one.from_view == shard.view && one.to_view <= to_view;
  });
  if (is_known || to_view > shard.view || mutated(cluster::ShardMutation::kProtectNobody)) return;
  if (shard.rollbacks.size() == cluster::kRollbacksKept)
    shard.rollbacks.erase(shard.rollbacks.begin());
  shard.rollbacks.push_back({shard.view, to_view, keys});
}

/// Returns true if no primary term has begun since the last rollback. A new term must follow, also
/// if the same process goes on: it records the loss, and its view is above the protected ones.
bool has_pending_rollback(const cluster::Shard& shard) {
  return !shard.rollbacks.empty() && shard.rollbacks.back().from_view >= shard.since;
}

/// Returns how far the data of `one` reaches in a stream that `other` shares; 0 if that is unknown.
uint64_t offset_beside(const ServerState& one, const ServerState& other) {
  return one.replid == other.former_replid ? one.offset : offset_of_data(one);
}

/// Compares two servers that the map knows nothing about. Only a mark makes data newer. Offsets of
/// unrelated streams tell no order, so the fuller server is then taken.
bool has_newer_data(const ServerState& one, const ServerState& other) {
  if (one.view != other.view || one.view == 0) return one.view > other.view;
  if (one.replid == other.replid && one.is_replica != other.is_replica) return other.is_replica;
  if (!are_related(one, other)) return one.keys > other.keys;
  // A replica keeps its expired keys, so their number must not put it before its primary.
  const auto rank = [](const ServerState& seen, uint64_t offset) {
    return std::tuple(offset, offset != 0 && !seen.is_replica, seen.keys);
  };
  return rank(one, offset_beside(one, other)) > rank(other, offset_beside(other, one));
}

/// Returns true if `seen` is a replica that names `backend` as its primary.
bool follows(const ServerState& seen, const cluster::Backend& backend) {
  return seen.is_replica &&
         (seen.source == backend.spec.address || seen.source == backend.spec.replicate_from);
}

/// Returns true if `seen` may have keys that `best` lacks: the marks of a lost cluster tell no
/// order within a view, and neither do append-only files.
bool may_differ(const ServerState& seen, const ServerState& best) {
  return seen.view != 0 && seen.view == best.view && seen.keys != best.keys &&
         (offset_of_data(seen) == 0 || !are_related(seen, best));
}

void add_unverified(cluster::Shard& shard, cluster::BackendSerial backend) {
  if (std::ranges::count(shard.unverified, backend) == 0) shard.unverified.push_back(backend);
}

/// Returns the server that takes over from an empty first primary, or no server.
cluster::BackendSerial find_successor(const ShardServers& servers,
                                      const std::vector<cluster::BackendSerial>& unverified) {
  cluster::BackendSerial best{};
  for (const cluster::BackendSerial backend : unverified) {
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || seen->is_loading || seen->is_foreign || seen->is_replica ||
        !is_promotable(*seen) || refusal_for_role(*seen) ||
        refusal_for_twin(servers.map(), backend, *seen)) {
      continue;
    }
    if (best == cluster::BackendSerial{} || has_newer_data(*seen, *servers.seen(best)))
      best = backend;
  }
  return best;
}

/// Returns the origin of the data that `pool adopt` has given to a new shard, or no origin.
cluster::Origin adopted_origin(const ShardServers& servers) {
  for (const cluster::BackendSerial backend : servers.backends()) {
    const cluster::Origin& adopted = servers.map().backends.at(backend).adopted;
    if (adopted && servers.shard().is_new) return adopted;
  }
  return {};
}

/// Returns true if a replica has been the primary in a view that the map has forgotten (`member
/// recover`).
bool has_forgotten_primary_term(const ShardServers& servers) {
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr || primary->view == 0) return false;
  return std::ranges::any_of(servers.shard().replicas, [&](const cluster::ShardReplica& replica) {
    const ServerState* seen = servers.seen(replica.server.backend);
    return seen != nullptr && !seen->is_replica && seen->view > primary->view &&
           seen->view <= servers.shard().view && is_candidate(replica) &&
           can_become_primary(servers, replica, *seen);
  });
}

/// Under `none` nothing fails over, but proxies accept only the process that the map names.
/// Returns true while the primary's mark must not be overwritten.
bool follow_primary_process(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  const ServerState* seen = servers.seen(primary);
  if (!shard.is_open() || seen == nullptr || seen->is_foreign ||
      (seen->run_id == shard.primary.run_id && !has_pending_rollback(shard))) {
    return false;
  }
  if (has_pending_rollback(shard)) {
    // That rollback may name the data of another server, but the primary goes on with its own.
    cluster::Shard next = shard;
    note_rollback(next, seen->view, seen->keys);
    if (next != shard) {
      servers.propose(std::move(next));
      return true;
    }
  }
  if (seen->is_replica && seen->settings.is_ours) {
    promote(servers, primary, *seen);
  } else {
    propose_primary_term(servers, primary, *seen, std::max(shard.view, seen->view) + 1);
  }
  return false;
}

}  // namespace

bool can_become_primary(const ShardServers& servers, const cluster::ShardReplica& replica,
                        const ServerState& seen) {
  if (seen.run_id != replica.server.run_id && !mutated(cluster::ShardMutation::kIgnoreProcess))
    return false;
  if (seen.is_loading || seen.hides_view || seen.is_foreign) return false;
  if (mutated(cluster::ShardMutation::kPromoteFlushedReplica)) return true;
  if (replica.stage == cluster::ReplicaStage::kInSync && !shares_history(servers.shard(), seen))
    return false;
  if (seen.view != 0) return seen.view >= servers.shard().since;
  // Eviction has taken the key, unless a full resync has emptied the server: that resets the
  // offset.
  return seen.offset > 1 &&
         seen.offset >= servers.poll_status(replica.server.backend).linked_offset;
}

bool is_promotable(const ServerState& seen) {
  return seen.settings.priority != 0 || mutated(cluster::ShardMutation::kPromotePriorityZero);
}

void promote(ShardServers& servers, cluster::BackendSerial backend, const ServerState& seen) {
  uint32_t view = servers.shard().view;
  if (!seen.is_replica && seen.view > view) {
    // An adopted server must lose the claim of its former cluster before the map names it.
    if (!seen.first_error.empty() || !is_of_others(servers.map(), seen.settings.claim))
      return propose_primary_term(servers, backend, seen, seen.view);
    view = seen.view;
  }
  // A view that cannot be read would be written again without end.
  if ((!seen.is_replica && seen.hides_view) || !servers.clear(backend)) return;
  // A replica refuses to queue a write, so these are two commands.
  servers.command(backend, seen.is_replica
                               ? ServerAction{Detach{}}
                               : ServerAction{WriteView{servers.mark(view + 1, view + 1)}});
}

bool Promotion::step(ShardServers& servers) {
  blocking_server_ = {};
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  if (!cluster::has_shard_replicas(servers.pool().spec.consistency)) {
    *this = {};
    return follow_primary_process(servers);
  }
  if (continue_with_chosen(servers)) return true;
  const bool is_lost = is_primary_lost(servers);
  if (!is_lost && servers.state_of(primary) != cluster::BackendState::kEjected &&
      !has_forgotten_primary_term(servers) && !is_waiting_in_vain(servers)) {
    began_ = 0;
    was_lost_ = false;
    verify_servers(servers);
    return false;
  }
  // A replica may have got further writes between its last poll and the primary's restart.
  const bool needs_new_polls = !std::exchange(was_lost_, is_lost) && is_lost && shard.mark_key &&
                               std::ranges::none_of(shard.replicas, is_candidate);
  if (began_ == 0 || needs_new_polls) {
    began_ = servers.tick();
    began_at_ = servers.now();
  }
  if (!shard.is_open()) {
    open_shard(servers);
    return true;
  }
  const Search search = is_lost && mutated(cluster::ShardMutation::kRestartedPrimaryStays)
                            ? Search::kNoCandidate
                            : promote_replica(servers);
  if (search == Search::kNoCandidate) {
    const PollStatus& poll_status = servers.poll_status(primary);
    if (poll_status.miss) {
      set_blocker(primary, "does not answer, and no replica is in sync");
    }
    if (poll_status.miss || (poll_status.seen && poll_status.seen->is_foreign)) {
      drop_restarted(servers);
      if (is_waiting_in_vain(servers)) begin_again(servers);
    } else if (is_lost) {
      begin_again(servers);
    }
  }
  return is_lost || search == Search::kBusy;
}

bool Promotion::is_primary_lost(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const PollStatus& poll_status = servers.poll_status(shard.primary.backend);
  if (const auto& seen = poll_status.seen) {
    const bool has_foreign_data = !seen->is_loading && seen->view < shard.since &&
                                  !shares_history(shard, *seen) &&
                                  std::ranges::any_of(shard.replicas, is_candidate);
    is_demoted_ = seen->is_replica || seen->is_foreign || has_foreign_data;
  }
  const bool has_restarted =
      !poll_status.run_id.empty() && poll_status.run_id != shard.primary.run_id;
  return shard.primary.run_id.empty() || has_restarted || is_demoted_ ||
         has_pending_rollback(shard);
}

bool Promotion::continue_with_chosen(ShardServers& servers) {
  if (!chosen_) return false;
  const cluster::BackendSerial backend = chosen_->backend;
  const PollStatus& poll_status = servers.poll_status(backend);
  const cluster::ShardReplica* replica = servers.shard().find_replica(backend);
  const bool is_lost = replica == nullptr || replica->server != *chosen_ ||
                       !is_candidate(*replica) || poll_status.miss ||
                       !poll_status.refusal.empty() ||
                       servers.state_of(backend) == cluster::BackendState::kEjected;
  if (is_lost || (poll_status.seen && !can_become_primary(servers, *replica, *poll_status.seen))) {
    chosen_.reset();
    return false;
  }
  if (poll_status.seen) promote(servers, backend, *poll_status.seen);
  return true;
}

Promotion::Search Promotion::promote_replica(ShardServers& servers) {
  const bool has_time = servers.now() - began_at_ < kChoosingTime;
  const cluster::ShardReplica* best = nullptr;

  Search search = Search::kNoCandidate;
  bool must_wait = false;
  for (const cluster::ShardReplica& replica : servers.shard().replicas) {
    if (!is_candidate(replica)) continue;
    const cluster::BackendSerial backend = replica.server.backend;
    const PollStatus& poll_status = servers.poll_status(backend);
    const ServerState* seen = servers.seen(backend, began_);
    const auto block = [&](std::string words) {
      search = Search::kBlocked;
      set_blocker(backend, std::move(words));
    };
    if (poll_status.asked < began_ || (seen == nullptr && !poll_status.miss)) {
      servers.hurry(backend);
      must_wait = must_wait || has_time;
      search = Search::kBlocked;
    } else if (seen == nullptr) {
      if (poll_status.miss == Miss::kRefused) continue;
      block(
          "has the newest data of its shard, but does not answer: the shard waits until it does, "
          "or until it is removed");
    } else if (seen->run_id == replica.server.run_id && (seen->is_loading || seen->hides_view)) {
      search = Search::kBlocked;
    } else if (!can_become_primary(servers, replica, *seen) || !is_promotable(*seen)) {
      continue;
    } else if (servers.state_of(backend) == cluster::BackendState::kEjected) {
      block("has the newest data of its shard, but is ejected");
    } else if (auto words = refusal_for_role(*seen)) {
      block("cannot be promoted: it " + *words);
    } else {
      must_wait = must_wait || (has_time && !has_stable_offset(servers, backend, *seen));
      if (best == nullptr || is_better(servers, backend, best->server.backend)) best = &replica;
    }
  }
  if (must_wait) return Search::kBusy;
  if (best == nullptr) return search;
  blocking_server_ = {};
  chosen_ = best->server;
  const bool is_willing = servers.poll_status(chosen_->backend).refusal.empty();
  promote(servers, chosen_->backend, *servers.seen(chosen_->backend));
  // A server that refuses its promotion must not keep the shard from going on with its primary.
  return is_willing ? Search::kBusy : Search::kBlocked;
}

bool Promotion::has_stable_offset(ShardServers& servers, cluster::BackendSerial backend,
                                  const ServerState& seen) const {
  const PollStatus& poll_status = servers.poll_status(backend);
  if (!seen.is_linked || poll_status.asked_at - poll_status.moved_at >= kOffsetStableTime)
    return true;
  servers.hurry(backend, kWhileChoosing);
  return false;
}

/// Returns false while a server may still show better data than those that have answered.
bool Promotion::has_seen_all(ShardServers& servers) const {
  bool has_seen = true;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const PollStatus& poll_status = servers.poll_status(backend);
    if (poll_status.asked < began_) {
      servers.hurry(backend);
      if (servers.now() - began_at_ < kChoosingTime) has_seen = false;
    } else if (poll_status.seen) {
      const bool matters = backend == servers.shard().primary.backend ||
                           !servers.shard().is_open() ||
                           servers.shard().find_managed(backend) != nullptr;
      if (matters && (poll_status.seen->is_loading || poll_status.seen->is_switching_over))
        has_seen = false;
    } else if (!poll_status.miss) {
      has_seen = false;  // a command is on its way
    }
  }
  return has_seen;
}

/// Returns true while a server that cannot be compared may have a newer copy of the adopted data.
bool Promotion::waits_for_adopted_copy(const ShardServers& servers) {
  const cluster::Origin adopted = adopted_origin(servers);
  if (!adopted) return false;
  return std::ranges::any_of(servers.backends(), [&](cluster::BackendSerial backend) {
    if (servers.map().backends.at(backend).by_operator) return false;
    if (const ServerState* seen = servers.seen(backend)) {
      return seen->is_foreign && seen->mark.origin == adopted;  // its own report says what to do
    }
    set_blocker(backend,
                "does not answer, and may have newer keys than the other adopted servers: the "
                "shard waits until it answers, or is removed");
    return true;
  });
}

void Promotion::open_shard(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial first = shard.primary.backend;
  const ServerState* named = servers.seen(first);
  if (const PollStatus& poll_status = servers.poll_status(first);
      poll_status.miss && poll_status.miss != Miss::kRefused) {
    set_blocker(first, "does not answer the cluster's leader: " + poll_status.why_missed);
  }
  if (!has_seen_all(servers) || waits_for_adopted_copy(servers)) return;
  if (named == nullptr || named->is_foreign) return;
  if (!shard.is_new && named->is_replica && !named->settings.is_ours &&
      !named->settings.limits.is_read_only) {
    return set_blocker(
        first,
        "is a writable replica of " + named->source +
            ", so it may have writes of clients that its primary lacks: send it REPLICAOF NO ONE");
  }
  // The servers may have been a shard of another group, or a primary and its replica.
  cluster::BackendSerial backend = first;
  const ServerState* best = named;
  // Clients may be writing to the first server of a shard that is not new.
  const bool needs_keys = shard.is_new && !mutated(cluster::ShardMutation::kEmptyPrimaryOpens);
  cluster::BackendSerial with_keys{};
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other);
    if (seen == nullptr || other == first) continue;
    if (seen->keys != 0) with_keys = other;
    if (seen->is_foreign || (seen->is_replica && (seen->view == 0 || !seen->settings.is_ours))) {
      continue;
    }
    const bool is_source = best->is_replica && !seen->is_replica && best->replid == seen->replid;
    // Within a view, only its offset can show that a replica is ahead of its own primary.
    const bool is_comparable =
        seen->view > best->view || seen->is_replica == best->is_replica ||
        (shard.is_new &&
         (are_related(*seen, *best) || !follows(*seen, servers.map().backends.at(backend))));
    const bool is_newer =
        is_comparable && has_newer_data(*seen, *best) && (named->view != 0 || named->keys == 0);
    const bool is_fuller =
        needs_keys && best->keys == 0 && seen->keys != 0 && seen->view >= best->view;
    if (is_source || is_newer || is_fuller) std::tie(backend, best) = std::pair(other, seen);
  }
  if (const auto words = refusal_for_role(*best); words && best->is_cluster)
    return set_blocker(backend, *words);
  if (best->hides_view && !best->capabilities.refusal.empty()) {
    return set_blocker(backend, best->capabilities.refusal);
  }
  if (best->is_replica && !best->settings.is_ours) {
    return set_blocker(
        backend, "is a replica of " + best->source +
                     ", so it cannot be the primary: name its primary first, or send it REPLICAOF "
                     "NO ONE");
  }
  if (backend != first && !is_promotable(*best)) return set_blocker(backend, kNotPromotable);
  if (needs_keys && !best->has_data() && with_keys != cluster::BackendSerial{}) {
    const ServerState& other = *servers.seen(with_keys);
    if (other.is_foreign) return;  // its own report says what to do
    return set_blocker(with_keys,
                       "has keys, so the empty server beside it does not become the primary; "
                       "but it is a replica of " +
                           other.source + ": send it REPLICAOF NO ONE, or remove it");
  }
  cluster::Shard next = shard;
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other);
    if (seen == nullptr ? shard.is_new : may_differ(*seen, *best)) add_unverified(next, other);
  }
  if (next != shard) return servers.propose(std::move(next));
  promote(servers, backend, *best);
}

/// Keeps Shard::unverified current. A server that was slow to start may have the keys that the
/// empty primary lacks.
void Promotion::verify_servers(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr) return;
  std::vector<cluster::BackendSerial> unverified;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const ServerState* seen = servers.seen(backend);
    const bool was_listed = std::ranges::count(shard.unverified, backend) > 0;
    if (seen == nullptr || seen->is_loading) {
      if (was_listed) unverified.push_back(backend);
    } else if (seen->keys != 0 && seen->replid != primary->replid) {
      // The shard's view rises, and may later pass that of a server which has never joined it.
      const bool is_newer = seen->view > shard.view;
      // An earlier attempt to open the shard has marked these keys, perhaps at another address.
      const bool was_chosen = seen->view == 1 && !seen->is_replica && !are_related(*seen, *primary);
      if (was_listed || ((is_newer || was_chosen) && shard.find_managed(backend) == nullptr))
        unverified.push_back(backend);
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
    // begin_again() goes on from here. It protects what clients write to the old primary meanwhile.
    next.primary = {*full};
    next.replicas.clear();
    next.since = ++next.view;
    next.is_provisional = false;
    unverified.erase(full);
  }
  next.unverified = std::move(unverified);
  servers.propose(std::move(next));
}

/// The map must not show a failover that cannot come: an operator may have to give the data up.
void Promotion::drop_restarted(ShardServers& servers) const {
  for (const cluster::ShardReplica& replica : servers.shard().replicas) {
    const ServerState* seen = servers.seen(replica.server.backend, began_);
    if (seen != nullptr && is_candidate(replica) && !seen->is_loading &&
        seen->run_id != replica.server.run_id) {
      return drop_replica(servers, replica.server.backend);
    }
  }
}

void Promotion::begin_again(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  cluster::BackendSerial backend = shard.primary.backend;
  const ServerState nothing;
  const ServerState* best = is_waiting_in_vain(servers) ? &nothing : servers.seen(backend, began_);
  if (!has_seen_all(servers) || best == nullptr) return;
  const DataOrder order(servers, is_demoted_);
  // Without a process in the map, an operator has chosen the server.
  const bool is_given =
      shard.primary.run_id.empty() || mutated(cluster::ShardMutation::kRestartedPrimaryStays);
  // Only its replica-priority can have kept such a replica from its promotion.
  const bool has_whole_copy = std::ranges::any_of(shard.replicas, [&](const auto& replica) {
    const ServerState* seen = servers.seen(replica.server.backend, began_);
    return seen != nullptr && is_candidate(replica) && can_become_primary(servers, replica, *seen);
  });
  cluster::BackendSerial forbidden{};
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other, began_);
    const cluster::ManagedServer* known = shard.find_managed(other);
    if (is_given || seen == nullptr || seen->is_foreign) continue;
    if (known == nullptr && seen->view == 0) continue;
    if (has_whole_copy && has_diverged(shard, other)) continue;
    // The choice of one diverged server protects the others, and that server may still fail.
    if (is_protected(shard, other, *seen) && !is_diverged_copy(servers, other)) continue;
    if (servers.map().backends.at(other).by_operator || refusal_for_role(*seen)) continue;
    // Keys without a mark may be the shard's, unless they are known to come from elsewhere.
    if (seen->view == 0 && !shares_history(shard, *seen) && !is_diverged_copy(servers, other) &&
        (known->released.is_set || seen->run_id == known->server.run_id || seen->is_replica)) {
      continue;
    }
    if (!order.is_newer({other, *seen}, {backend, *best})) continue;
    if (is_promotable(*seen)) {
      std::tie(backend, best) = std::pair(other, seen);
    } else {
      forbidden = other;
    }
  }
  if (forbidden != cluster::BackendSerial{} &&
      order.is_newer({forbidden, *servers.seen(forbidden)}, {backend, *best})) {
    return set_blocker(forbidden, kNotPromotable);
  }
  if (best == &nothing || (is_waiting_in_vain(servers) && !is_diverged_copy(servers, backend)))
    return;
  if (const auto words = refusal_for_role(*best); words && best->is_replica && best->has_sentinel)
    return set_blocker(backend, *words);
  if (auto words = doubt_about(servers, *best, began_); words && !is_given) {
    return set_blocker(backend, *std::move(words));
  }

  // This is recorded first, because the next command overwrites the view that the data has.
  cluster::Shard next = shard;
  const bool is_diverged = has_diverged(shard, backend);
  uint32_t view = view_of_data(shard, *best);
  if (shard.mark_key && view == best->view) view = authentic_view(shard, *best);
  // The data has passed the view of each server behind it, whatever its own mark says.
  for (const cluster::BackendSerial other : servers.backends()) {
    const ServerState* seen = servers.seen(other, began_);
    if (is_not_ahead(shard, seen, *best)) view = std::max(view, authentic_view(shard, *seen));
  }
  if (is_diverged && mutated(cluster::ShardMutation::kPreferEmptyToDiverged)) view = 0;
  const std::pair data(view, order.has_log({backend, *best}) ? cluster::ManagedServer::kHasAllOfView
                                                             : offset_of_data(*best));
  const bool has_all =
      !is_diverged && data >= std::pair(shard.view, cluster::ManagedServer::kHasAllOfView);
  const bool is_recorded = best->view > shard.view && best->settings.claim.view == best->view;
  for (cluster::ManagedServer& one : next.managed) {
    if (one.server.backend == backend || mutated(cluster::ShardMutation::kProtectNobody)) continue;
    if (has_all || is_recorded) continue;
    // Any other copy may have the writes that a diverged server has skipped.
    const bool may_have_skipped =
        is_diverged && !has_skipped_the_same(servers, one.server.backend, backend);
    if (!may_have_skipped && is_not_ahead(shard, servers.seen(one.server.backend, began_), *best))
      continue;
    std::tie(one.protected_above, one.protected_after) =
        std::min(std::pair(one.protected_above, one.protected_after),
                 std::pair(may_have_skipped ? 0 : view, data.second));
  }
  // An adopted server that has not joined yet is not managed, but has a copy all the same.
  for (const cluster::BackendSerial other : servers.backends()) {
    if (!has_all && servers.map().backends.at(other).adopted &&
        shard.find_managed(other) == nullptr && other != backend &&
        servers.seen(other, began_) == nullptr) {
      add_unverified(next, other);
    }
  }
  note_rollback(next, view, best->keys);
  if (next != shard) return servers.propose(std::move(next));
  promote(servers, backend, *best);
}

void Promotion::set_blocker(cluster::BackendSerial backend, std::string words) {
  blocking_server_ = backend;
  join_refusal_ = std::move(words);
}

}  // namespace quorate::failover
