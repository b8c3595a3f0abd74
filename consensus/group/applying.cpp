// Applies committed entries: changes the map, feeds the observers, and ends requests.
//
// At an entry or a snapshot that this program is too old for, the member stops applying
// (upgrading.cpp).
#include <algorithm>

#include "consensus/base/assert.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/group.h"
#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

/// Returns true if the change alters nothing by which another observer serves its clients.
bool is_about_one_observer(const cluster::ClusterMap& map, const cluster::Change& change) {
  if (const auto* open = std::get_if<cluster::OpenSession>(&change))
    return open->member == MemberId{} && !open->coordinator;
  if (const auto* note = std::get_if<cluster::NoteOwnWrites>(&change)) return note->missing.empty();
  const auto* end = std::get_if<cluster::EndSession>(&change);
  if (end == nullptr) return std::holds_alternative<cluster::NotePolicies>(change);
  const auto session = map.sessions.find(end->session);
  const auto is_its = [end](const auto& lease) { return lease.second.holder == end->session; };
  return session != map.sessions.end() && session->second.member == MemberId{} &&
         !session->second.coordinator && std::ranges::none_of(map.leases, is_its);
}

}  // namespace

void Group::take_committed(raft::Output& output) {
  if (output.restore != nullptr) restore(*output.restore);
  for (const raft::EntryRef& entry : output.apply) {
    if (fatal_) return;
    if (!outdated_) apply(entry);
  }
  if (map_changed_ || (outdated_ && !output.apply.empty())) watch_map();
}

void Group::restore(const raft::Snapshot& snapshot) {
  if (auto why = cluster::too_old_for_map(snapshot.state, process_.program)) {
    return become_outdated(std::move(*why));
  }
  auto map = cluster::decode_map(snapshot.state);
  if (!map || map.value().index != snapshot.head.index) {
    fatal_ = std::string("the snapshot at index ") + std::to_string(snapshot.head.index) +
             " cannot be read: " + (map ? "its map has a different index" : to_string(map.error()));
    return;
  }
  map_ = std::move(map).value();
  outdated_.reset();
  map_changed_ = true;
  snapshot_index_ = map_.index;
  feed_.restart(map_.index);
}

void Group::apply(const raft::EntryRef& entry) {
  ASSERT(entry->index == map_.index + 1);
  bool is_urgent = true;
  if (const auto* command = std::get_if<raft::Command>(&entry->data)) {
    is_urgent = apply_command(*entry, command->bytes);
    if (outdated_) return;
  } else if (const auto* members = std::get_if<raft::Configuration>(&entry->data)) {
    cluster::apply(map_, entry->index, *members);
    map_changed_ = true;
    note(EventKind::kMembership, "the cluster has " + std::to_string(members->voters.size()) +
                                     " voters and " + std::to_string(members->learners.size()) +
                                     " learners");
    const auto proposed = proposed_.find(entry->index);
    if (proposed != proposed_.end()) {
      pending_.at(proposed->second).applied = Done{.index = entry->index};
    }
  }
  map_.index = entry->index;
  feed_.append(entry, is_urgent);
}

/// Returns true if the observers need the entry at once.
bool Group::apply_command(const raft::Entry& entry, const std::string& bytes) {
  const auto read = cluster::read_committed(map_, bytes, process_.program);
  if (!read) {
    if (!mutated(Mutation::kSkipUnknownChange)) become_outdated(read.error());
    return true;
  }
  const std::optional<cluster::Change>& change = read.value();
  if (!change) {
    note(EventKind::kRejected,
         "entry " + std::to_string(entry.index) + " needs a newer version than the cluster uses");
    return true;
  }
  const bool is_urgent = !is_about_one_observer(map_, *change);
  const std::string text = cluster::describe(map_, change.value());
  const auto result = cluster::apply(map_, entry.index, change.value());
  const auto proposed = proposed_.find(entry.index);
  Pending* pending = proposed == proposed_.end() ? nullptr : &pending_.at(proposed->second);
  if (!result) {
    events_.push_back(
        event_of_change(EventKind::kRejected, text + ": " + result.error().text, *change));
    if (pending != nullptr) {
      pending->applied = Refused{Refused::Reason::kRejected, result.error().text};
    }
    return is_urgent;
  }
  map_changed_ = true;
  if (leads_ && entry.term == term_ && std::holds_alternative<cluster::FoundCluster>(*change)) {
    versions_.on_founded();
  }
  if (const auto* end = std::get_if<cluster::EndSession>(&change.value())) {
    // A process that has left must not open a new session, which would get slots again.
    const bool is_own = session_ != SessionId{} && end->session == session_;
    if (is_own && end->cause == cluster::SessionEnd::kLeft) process_.wants_session = false;
  }
  if (const auto* renewal = std::get_if<cluster::RenewLease>(&change.value())) {
    ejection_vote_.renewed(renewal->lease, now_);
  } else {
    events_.push_back(event_of_change(EventKind::kApplied, text, *change));
  }
  if (pending != nullptr) {
    pending->applied = Done{entry.index, result.value().id, result.value().epoch};
  }
  return is_urgent;
}

void Group::watch_map() {
  if (is_voter()) detector_.follow(map_, now_);
  if (leads_) ejection_vote_.follow(map_, now_);
  decision_wanted_ = true;
  const cluster::Session* own = outdated_ ? nullptr : map_.find_session(process_.nonce);
  if (own != nullptr && own->member != self_) own = nullptr;  // an observer has copied the nonce
  const SessionId before = std::exchange(session_, own == nullptr ? SessionId{} : own->id);
  if (session_ != before) {
    report_wanted_ = true;
    events_.push_back(event_of_session(before, session_));
  }
  const bool removed = raft_.removed();
  if (removed && !removed_) {
    note(EventKind::kMembership, "this member was removed from the cluster");
    feed_.part(Goodbye::Reason::kRemoved);
  }
  removed_ = removed;
}

void Group::maybe_take_snapshot() {
  if (outdated_ || map_.index < snapshot_index_ + options_.snapshot_every) return;
  raft_.on_snapshot_taken(map_.index, cluster::encode(map_));
}

}  // namespace quorate::group
