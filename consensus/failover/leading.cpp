#include "consensus/failover/leading.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/retinue.h"
#include "consensus/failover/upkeep.h"

namespace quorate::failover {
namespace {

/// The time that the servers have to answer, and a follower to apply what it has received.
constexpr std::chrono::milliseconds kChoosingTime{300};
constexpr std::chrono::milliseconds kOffsetAtRest{50};
constexpr std::chrono::milliseconds kWhileChoosing{10};
constexpr const char* kNotPromotable =
    "has the newest data of its shard, but its replica-priority is 0: the shard waits for its "
    "primary, or until you run CONFIG SET replica-priority 100 here";

bool may_succeed(const cluster::Follower& follower) {
  return follower.stage == cluster::FollowerStage::kCounts ||
         mutated(cluster::ShardMutation::kJoiningFollowerLeads);
}

bool shares_history(const cluster::Shard& shard, const Sighting& seen) {
  return !shard.history.empty() &&
         (seen.history == shard.history || seen.former_history == shard.history);
}

void propose_reign(Desk& desk, cluster::BackendSerial backend, const Sighting& seen,
                   uint32_t view) {
  cluster::Shard next = desk.shard();
  if (next.is_new && seen.keys == 0) {
    next.unverified.clear();
    std::ranges::copy_if(desk.servers(), std::back_inserter(next.unverified),
                         [&](cluster::BackendSerial one) { return one != backend; });
    next.is_provisional = !next.unverified.empty();
  }
  next.view = next.since = view;
  next.primary = {backend, seen.run_id};
  next.followers.clear();
  next.heir = {};
  next.history.clear();
  if (cluster::has_followers(desk.pool().rules.consistency)) enlist(desk, next, backend, seen);
  if (cluster::Enlisted* known = next.find_enlisted(backend)) known->has_diverged = false;
  desk.propose(std::move(next));
}

/// Returns true if the follower `one` should rather lead than `other`. REQUIRES: both were seen.
bool is_better(const Desk& desk, cluster::BackendSerial one, cluster::BackendSerial other) {
  // Offsets say nothing about a follower that has already begun to lead, but its view does.
  const bool have_views = desk.seen(one)->view != 0 && desk.seen(other)->view != 0;
  const auto rank = [&](cluster::BackendSerial backend) {
    const Sighting& seen = *desk.seen(backend);
    // An older release comes first, because the other replicas can follow it.
    return std::tuple(desk.watch(backend).refusal.empty(), have_views ? seen.view : 0,
                      ~seen.settings.priority, seen.offset,
                      desk.state_of(backend) == cluster::BackendState::kUp, ~seen.software.release);
  };
  return rank(one) > rank(other);
}

/// Returns the view of the server's data. A primary that was made a replica has the newest data
/// until its full resync, also if eviction has taken the key.
uint32_t view_of_data(const cluster::Shard& shard, const Sighting& seen) {
  const bool has_lost_key = seen.view == 0 && seen.keys != 0 && !seen.is_linked;
  return has_lost_key && seen.run_id == shard.primary.run_id ? shard.view : seen.view;
}

/// Returns why the shard must not begin again from the data of `best`, or "". Only the servers that
/// were seen after `began` have been compared with `best`.
std::string doubt_about(const Desk& desk, const Sighting& best, Moment began) {
  const cluster::Shard& shard = desk.shard();
  const cluster::Origin own = desk.mark(0, 0).origin;
  for (const auto& [serial, other] : desk.map().backends) {
    const cluster::DataMark& found = other.obstacle.foreign;
    if (found.origin != own || found.view < shard.since || found.view <= best.view ||
        other.state == cluster::BackendState::kRemoved) {
      continue;
    }
    return "lacks the shard's newest data, which is at " + other.rules.address +
           ": the shard waits until the servers have their own addresses, or are adopted";
  }
  if (best.run_id == shard.primary.run_id) return {};
  for (const cluster::BackendSerial other : desk.servers()) {
    const cluster::Backend& missed = desk.map().backends.at(other);
    const std::optional<Miss>& miss = desk.watch(other).miss;
    const cluster::Enlisted* known = shard.find_enlisted(other);
    if (desk.seen(other, began) != nullptr || missed.by_operator || known == nullptr) continue;
    // A refused connection may also be a firewall's, and a resync leaves a file. Only `async`,
    // which may lose writes, takes such a server for empty.
    const bool runs = desk.answers_others(other);
    const bool has_files =
        (known->is_persistent || desk.pool().rules.consistency == cluster::Consistency::kAll) &&
        !mutated(cluster::ShardMutation::kIgnorePersistence);
    const bool may_have_data = runs || miss != Miss::kRefused || has_files;
    if (best.has_data() ? runs && best.view < shard.view : may_have_data) {
      return std::string("has restarted ") + (best.has_data() ? "with older data" : "empty") +
             ", and " + missed.rules.address +
             " may have the shard's data: the shard waits until that server answers, or is removed";
    }
  }
  if (best.view != 0 || best.keys == 0) return {};
  for (const cluster::BackendSerial other : desk.servers()) {
    const cluster::Backend& silent = desk.map().backends.at(other);
    if (!desk.watch(other).miss || silent.by_operator || !shard.find_enlisted(other)) continue;
    return "has restarted with keys but without the shard's mark, so these may be other keys: the "
           "shard waits until " +
           silent.rules.address + " answers, or is removed";
  }
  return {};
}

void note_rollback(cluster::Shard& shard, uint32_t to_view, uint64_t keys) {
  const bool is_known = std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
    return one.from_view == shard.view && one.to_view <= to_view;
  });
  if (is_known || to_view > shard.view || mutated(cluster::ShardMutation::kSpareNobody)) return;
  if (shard.rollbacks.size() == cluster::kRollbacksKept)
    shard.rollbacks.erase(shard.rollbacks.begin());
  shard.rollbacks.push_back({shard.view, to_view, keys});
}

/// Returns how far the data of `one` reaches in a stream that `other` shares; 0 if that is unknown.
uint64_t offset_beside(const Sighting& one, const Sighting& other) {
  return one.history == other.former_history ? one.offset : offset_of_data(one);
}

/// Returns true if a follower has led in a view that the map has forgotten (`member recover`).
bool has_forgotten_reign(const Desk& desk) {
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || primary->view == 0) return false;
  return std::ranges::any_of(desk.shard().followers, [&](const cluster::Follower& follower) {
    const Sighting* seen = desk.seen(follower.server.backend);
    return seen != nullptr && !seen->is_replica && seen->view > primary->view &&
           seen->view <= desk.shard().view && may_succeed(follower) &&
           is_fit_to_lead(desk, follower, *seen);
  });
}

}  // namespace

bool is_fit_to_lead(const Desk& desk, const cluster::Follower& follower, const Sighting& seen) {
  if (seen.run_id != follower.server.run_id && !mutated(cluster::ShardMutation::kIgnoreProcess))
    return false;
  if (seen.is_loading || seen.hides_view || seen.is_foreign) return false;
  if (mutated(cluster::ShardMutation::kFlushedFollowerLeads)) return true;
  if (follower.stage == cluster::FollowerStage::kCounts && !shares_history(desk.shard(), seen))
    return false;
  if (seen.view != 0) return seen.view >= desk.shard().since;
  // Eviction has taken the key, unless a full resync has emptied the server: that resets the
  // offset.
  return seen.offset > 1 && seen.offset >= desk.watch(follower.server.backend).linked_offset;
}

bool is_promotable(const Sighting& seen) {
  return seen.settings.priority != 0 || mutated(cluster::ShardMutation::kPromotePriorityZero);
}

void crown(Desk& desk, cluster::BackendSerial backend, const Sighting& seen) {
  const uint32_t view = desk.shard().view;
  if (!seen.is_replica && seen.view > view) return propose_reign(desk, backend, seen, seen.view);
  // A view that cannot be read would be written again without end.
  if ((!seen.is_replica && seen.hides_view) || !desk.clear(backend)) return;
  // A replica refuses to queue a write, so these are two orders.
  desk.order(backend,
             seen.is_replica ? Deed{Detach{}} : Deed{WriteView{desk.mark(view + 1, view + 1)}});
}

bool Leading::step(Desk& desk) {
  hindering_ = {};
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial primary = shard.primary.backend;
  if (!cluster::has_followers(desk.pool().rules.consistency)) {
    // Nothing fails over, but proxies accept only the process that the map names.
    *this = {};
    const Sighting* seen = desk.seen(primary);
    if (!shard.is_open() || seen == nullptr || seen->is_foreign ||
        seen->run_id == shard.primary.run_id) {
      return false;
    }
    if (seen->is_replica && seen->settings.is_ours) {
      crown(desk, primary, *seen);
    } else {
      propose_reign(desk, primary, *seen, std::max(shard.view, seen->view) + 1);
    }
    return false;
  }
  if (continue_with_chosen(desk)) return true;
  const bool is_lost = is_primary_lost(desk);
  if (!is_lost && desk.state_of(primary) != cluster::BackendState::kEjected &&
      !has_forgotten_reign(desk)) {
    began_ = 0;
    verify_servers(desk);
    return false;
  }
  if (began_ == 0) {
    began_ = desk.moment();
    began_at_ = desk.now();
  }
  if (!shard.is_open()) {
    open_shard(desk);
    return true;
  }
  const Search search = is_lost && mutated(cluster::ShardMutation::kRestartedPrimaryStays)
                            ? Search::kNoCandidate
                            : promote_follower(desk);
  if (search == Search::kNoCandidate) {
    const Watch& watch = desk.watch(primary);
    if (watch.miss) {
      hinder(primary, "does not answer, and no follower counts that could take the lead");
    }
    if (watch.miss || (watch.seen && watch.seen->is_foreign)) {
      drop_restarted(desk);
    } else if (is_lost) {
      begin_again(desk);
    }
  }
  return is_lost || search == Search::kBusy;
}

bool Leading::is_primary_lost(const Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const Watch& watch = desk.watch(shard.primary.backend);
  if (const auto& seen = watch.seen) {
    const bool has_foreign_data = !seen->is_loading && seen->view < shard.since &&
                                  !shares_history(shard, *seen) &&
                                  std::ranges::any_of(shard.followers, may_succeed);
    is_demoted_ = seen->is_replica || seen->is_foreign || has_foreign_data;
  }
  const bool has_restarted = !watch.run_id.empty() && watch.run_id != shard.primary.run_id;
  // A new beginning must be completed and recorded, also if the same process goes on.
  const bool begins_again =
      !shard.rollbacks.empty() && shard.rollbacks.back().from_view >= shard.since;
  return shard.primary.run_id.empty() || has_restarted || is_demoted_ || begins_again;
}

bool Leading::continue_with_chosen(Desk& desk) {
  if (!chosen_) return false;
  const cluster::BackendSerial backend = chosen_->backend;
  const Watch& watch = desk.watch(backend);
  const cluster::Follower* follower = desk.shard().find_follower(backend);
  const bool is_lost = follower == nullptr || follower->server != *chosen_ ||
                       !may_succeed(*follower) || watch.miss || !watch.refusal.empty() ||
                       desk.state_of(backend) == cluster::BackendState::kEjected;
  if (is_lost || (watch.seen && !is_fit_to_lead(desk, *follower, *watch.seen))) {
    chosen_.reset();
    return false;
  }
  if (watch.seen) crown(desk, backend, *watch.seen);
  return true;
}

Leading::Search Leading::promote_follower(Desk& desk) {
  const bool has_time = desk.now() - began_at_ < kChoosingTime;
  const cluster::Follower* best = nullptr;

  Search search = Search::kNoCandidate;
  bool must_wait = false;
  for (const cluster::Follower& follower : desk.shard().followers) {
    if (!may_succeed(follower)) continue;
    const cluster::BackendSerial backend = follower.server.backend;
    const Watch& watch = desk.watch(backend);
    const Sighting* seen = desk.seen(backend, began_);
    const auto block = [&](std::string words) {
      search = Search::kBlocked;
      hinder(backend, std::move(words));
    };
    if (watch.asked < began_ || (seen == nullptr && !watch.miss)) {
      desk.hurry(backend);
      must_wait = must_wait || has_time;
      search = Search::kBlocked;
    } else if (seen == nullptr) {
      if (watch.miss == Miss::kRefused) continue;
      block(
          "has the newest data of its shard, but does not answer: the shard waits until it does, "
          "or until it is removed");
    } else if (seen->run_id == follower.server.run_id && (seen->is_loading || seen->hides_view)) {
      search = Search::kBlocked;
    } else if (!is_fit_to_lead(desk, follower, *seen) || !is_promotable(*seen)) {
      continue;
    } else if (desk.state_of(backend) == cluster::BackendState::kEjected) {
      block("has the newest data of its shard, but is ejected");
    } else if (auto words = objection_to_role(*seen); !words.empty()) {
      block("cannot take the lead: it " + words);
    } else {
      must_wait = must_wait || (has_time && !has_come_to_rest(desk, backend, *seen));
      if (best == nullptr || is_better(desk, backend, best->server.backend)) best = &follower;
    }
  }
  if (must_wait) return Search::kBusy;
  if (best == nullptr) return search;
  hindering_ = {};
  chosen_ = best->server;
  const bool is_willing = desk.watch(chosen_->backend).refusal.empty();
  crown(desk, chosen_->backend, *desk.seen(chosen_->backend));
  // A server that refuses the lead must not keep the shard from going on with its primary.
  return is_willing ? Search::kBusy : Search::kBlocked;
}

bool Leading::has_come_to_rest(Desk& desk, cluster::BackendSerial backend,
                               const Sighting& seen) const {
  const Watch& watch = desk.watch(backend);
  if (!seen.is_linked || watch.asked_at - watch.moved_at >= kOffsetAtRest) return true;
  desk.hurry(backend, kWhileChoosing);
  return false;
}

/// Returns false while a server may still show better data than those that have answered.
bool Leading::has_seen_all(Desk& desk) const {
  bool has_seen = true;
  for (const cluster::BackendSerial backend : desk.servers()) {
    const Watch& watch = desk.watch(backend);
    if (watch.asked < began_) {
      desk.hurry(backend);
      if (desk.now() - began_at_ < kChoosingTime) has_seen = false;
    } else if (watch.seen) {
      const bool matters = backend == desk.shard().primary.backend || !desk.shard().is_open() ||
                           desk.shard().find_enlisted(backend) != nullptr;
      if (matters && (watch.seen->is_loading || watch.seen->is_handing_over)) has_seen = false;
    } else if (!watch.miss) {
      has_seen = false;  // an order is on its way
    }
  }
  return has_seen;
}

void Leading::open_shard(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial first = shard.primary.backend;
  const Sighting* named = desk.seen(first);
  if (const Watch& watch = desk.watch(first); watch.miss && watch.miss != Miss::kRefused) {
    hinder(first, "does not answer the cluster's leader: " + watch.why_missed);
  }
  if (!has_seen_all(desk) || named == nullptr || named->is_foreign) return;
  // The servers may have been a shard of another group, or a primary and its replica.
  cluster::BackendSerial backend = first;
  const Sighting* best = named;
  // Clients may be writing to the first server of a shard that is not new.
  const bool needs_keys = shard.is_new && !mutated(cluster::ShardMutation::kEmptyPrimaryOpens);
  cluster::BackendSerial with_keys{};
  for (const cluster::BackendSerial other : desk.servers()) {
    const Sighting* seen = desk.seen(other);
    if (seen == nullptr || other == first) continue;
    if (seen->keys != 0) with_keys = other;
    if (seen->is_foreign || (seen->is_replica && (seen->view == 0 || !seen->settings.is_ours))) {
      continue;
    }
    const bool is_source = best->is_replica && !seen->is_replica && best->history == seen->history;
    const bool is_newer = std::tuple(seen->view, offset_beside(*seen, *best), seen->keys) >
                              std::tuple(best->view, offset_beside(*best, *seen), best->keys) &&
                          seen->view != 0 && (named->view != 0 || named->keys == 0) &&
                          (seen->view > best->view || seen->is_replica == best->is_replica);
    const bool is_fuller =
        needs_keys && best->keys == 0 && seen->keys != 0 && seen->view >= best->view;
    if (is_source || is_newer || is_fuller) std::tie(backend, best) = std::pair(other, seen);
  }
  if (best->is_cluster) return hinder(backend, objection_to_role(*best));
  if (best->hides_view && !best->capabilities.refusal.empty()) {
    return hinder(backend, best->capabilities.refusal);
  }
  if (best->is_replica && !best->settings.is_ours) {
    return hinder(backend, "is a replica of " + best->source +
                               ", so it cannot lead: name its primary first, or send it REPLICAOF "
                               "NO ONE");
  }
  if (backend != first && !is_promotable(*best)) return hinder(backend, kNotPromotable);
  if (needs_keys && !best->has_data() && with_keys != cluster::BackendSerial{}) {
    const Sighting& other = *desk.seen(with_keys);
    if (other.is_foreign) return;  // its own report says what to do
    return hinder(with_keys,
                  "has keys, so the empty server beside it does not become the primary; "
                  "but it is a replica of " +
                      other.source + ": send it REPLICAOF NO ONE, or remove it");
  }
  // The marks of a lost cluster tell no order within a view, and neither do append-only files.
  cluster::Shard next = shard;
  for (const cluster::BackendSerial other : desk.servers()) {
    const Sighting* seen = desk.seen(other);
    const bool may_differ = seen != nullptr && seen->view != 0 && seen->view == best->view &&
                            seen->keys != best->keys && offset_of_data(*seen) == 0;
    if (may_differ && std::ranges::count(next.unverified, other) == 0)
      next.unverified.push_back(other);
  }
  if (next != shard) return desk.propose(std::move(next));
  crown(desk, backend, *best);
}

/// Keeps Shard::unverified current. A server that was slow to start may have the keys that the
/// empty primary lacks.
void Leading::verify_servers(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr) return;
  std::vector<cluster::BackendSerial> unverified;
  for (const cluster::BackendSerial backend : desk.servers()) {
    const Sighting* seen = desk.seen(backend);
    const bool was_listed = std::ranges::count(shard.unverified, backend) > 0;
    if (seen == nullptr || seen->is_loading) {
      if (was_listed) unverified.push_back(backend);
    } else if (seen->keys != 0 && seen->history != primary->history) {
      // The shard's view rises, and may later pass that of a server which has never joined it.
      const bool is_newer = seen->view > shard.view && shard.find_enlisted(backend) == nullptr;
      if (was_listed || is_newer) unverified.push_back(backend);
    }
  }
  const bool is_provisional = shard.is_provisional && primary->keys == 0 && !unverified.empty();
  const auto full = std::ranges::find_if(unverified, [&](cluster::BackendSerial backend) {
    const Sighting* seen = desk.seen(backend);
    return is_provisional && seen != nullptr && !seen->is_loading && !seen->is_foreign &&
           !seen->is_replica && is_promotable(*seen) && objection_to_role(*seen).empty() &&
           objection_to_twin(desk.map(), backend, *seen).empty();
  });
  if (full == unverified.end()) {
    full_seen_ = 0;
  } else {
    // Only a later look shows that no client had written to the primary when this server came.
    if (full_seen_ == 0) full_seen_ = desk.moment();
    if (desk.sound_primary(full_seen_) == nullptr) return desk.hurry(shard.primary.backend);
  }
  const bool is_current = unverified == shard.unverified && is_provisional == shard.is_provisional;
  if (is_current && full == unverified.end()) return;
  cluster::Shard next = shard;
  next.is_provisional = is_provisional;
  if (full != unverified.end()) {
    // begin_again() goes on from here. It spares what clients write to the old primary meanwhile.
    next.primary = {*full};
    next.followers.clear();
    next.since = ++next.view;
    next.is_provisional = false;
    unverified.erase(full);
  }
  next.unverified = std::move(unverified);
  desk.propose(std::move(next));
}

/// The map must not promise a failover that cannot come: an operator may have to give the data up.
void Leading::drop_restarted(Desk& desk) const {
  for (const cluster::Follower& follower : desk.shard().followers) {
    const Sighting* seen = desk.seen(follower.server.backend, began_);
    if (seen != nullptr && may_succeed(follower) && !seen->is_loading &&
        seen->run_id != follower.server.run_id) {
      return drop_follower(desk, follower.server.backend);
    }
  }
}

void Leading::begin_again(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  cluster::BackendSerial backend = shard.primary.backend;
  const Sighting* best = desk.seen(backend, began_);
  if (!has_seen_all(desk) || best == nullptr) return;
  // The view rises when a follower is dropped, so data of a higher view is newer. Within one view
  // the primary's append-only file has all that a follower has, but gives no offset; and any such
  // file is taken to be newer than a snapshot.
  const auto has_log = [&](cluster::BackendSerial serial, const Sighting& seen) {
    return serial == shard.primary.backend && seen.appends && !is_demoted_;
  };
  const auto has_diverged = [&](cluster::BackendSerial serial) {
    const cluster::Enlisted* known = shard.find_enlisted(serial);
    return known != nullptr && known->has_diverged;
  };
  const auto rank = [&](cluster::BackendSerial serial, const Sighting& seen) {
    return std::tuple(view_of_data(shard, seen), seen.has_data(), has_log(serial, seen),
                      !has_diverged(serial), seen.appends, seen.has_data() ? seen.offset : 0);
  };
  // Without a process in the map, an operator has chosen the server.
  const bool is_given =
      shard.primary.run_id.empty() || mutated(cluster::ShardMutation::kRestartedPrimaryStays);
  cluster::BackendSerial forbidden{};
  for (const cluster::BackendSerial other : desk.servers()) {
    const Sighting* seen = desk.seen(other, began_);
    const cluster::Enlisted* known = shard.find_enlisted(other);
    if (is_given || seen == nullptr || seen->is_foreign) continue;
    if (is_spared(shard, other, *seen) || (known == nullptr && seen->view == 0)) continue;
    if (desk.map().backends.at(other).by_operator || !objection_to_role(*seen).empty()) continue;
    // Keys without a mark may be the shard's, unless they are known to come from elsewhere.
    if (seen->view == 0 && !shares_history(shard, *seen) &&
        (known->released.is_set || seen->run_id == known->server.run_id || seen->is_replica)) {
      continue;
    }
    if (rank(other, *seen) <= rank(backend, *best)) continue;
    if (is_promotable(*seen)) {
      std::tie(backend, best) = std::pair(other, seen);
    } else {
      forbidden = other;
    }
  }
  if (forbidden != cluster::BackendSerial{} &&
      rank(forbidden, *desk.seen(forbidden)) > rank(backend, *best)) {
    return hinder(forbidden, kNotPromotable);
  }
  if (best->is_replica && best->has_sentinel) return hinder(backend, objection_to_role(*best));
  if (auto words = doubt_about(desk, *best, began_); !is_given && !words.empty()) {
    return hinder(backend, std::move(words));
  }

  // This is recorded first, because the next order overwrites the view that the data has.
  cluster::Shard next = shard;
  // Any other copy may have the writes that a diverged server has skipped.
  const uint32_t view = has_diverged(backend) ? 0 : view_of_data(shard, *best);
  const std::pair data(
      view, has_log(backend, *best) ? cluster::Enlisted::kHasAllOfView : offset_of_data(*best));
  for (cluster::Enlisted& one : next.enlisted) {
    if (one.server.backend == backend || mutated(cluster::ShardMutation::kSpareNobody)) continue;
    if (data >= std::pair(shard.view, cluster::Enlisted::kHasAllOfView)) continue;
    std::tie(one.spared_above, one.spared_after) =
        std::min(std::pair(one.spared_above, one.spared_after), data);
  }
  note_rollback(next, view, best->keys);
  if (next != shard) return desk.propose(std::move(next));
  crown(desk, backend, *best);
}

void Leading::hinder(cluster::BackendSerial backend, std::string words) {
  hindering_ = backend;
  obstacle_ = std::move(words);
}

}  // namespace quorate::failover
