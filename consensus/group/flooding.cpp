// Link states: each member floods its own (link_states.h), and the leader hands its role to a voter
// that reaches more (leader_placement.h). The leader also chooses the owners of slots
// (owner_placement.h, distant_voters.h).
#include "consensus/group/group.h"

namespace quorate::group {

namespace {

constexpr size_t kPaddingBytes = 1500;

}  // namespace

void Group::set_health(HealthSummary health) {
  if (health.readiness != health_.readiness) next_flood_ = now_;
  health_ = std::move(health);
}

/// A member that has just started learns the cluster version from the leader. If it is cut off from
/// the leader, the link states of the others show that the version allows them.
bool Group::floods() const {
  return (map_.cluster_version >= 3 || has_heard_link_states_) && !outdated_ &&
         raft_.configuration().contains(self_);
}

void Group::flood() {
  const Duration interval = link_states_.interval();
  next_flood_ = now_ + interval;
  LinkState own{.health = health_, .observers = feed_.health(), .next_backend = map_.next_backend};
  detector_.describe(own);
  Advertisements message = link_states_.advertise(std::move(own), raft_.configuration(), now_);
  message.stored = stored_.all();
  message.padding.resize(kPaddingBytes);
  const auto bytes = std::make_shared<const std::string>(encode(MemberMessage(std::move(message))));
  for (const MemberId id : raft_.configuration().members()) {
    if (id == self_) continue;
    if (!link_states_.is_connected(id, now_) || versions_.program_of(id) == nullptr) {
      // Every release ignores this message, and learns from it which program this member runs.
      send(id, HealthReport{});
    } else {
      to_members_.push_back({id, bytes});
    }
  }
  auto exclusion = owner_placement_.step(map_, *link_states_.table(), interval, now_);
  if (map_.cluster_version >= 4 && now_ >= next_round_trip_times_) compare_round_trip_times();
  if (!leads_) return;
  if (exclusion && may_start_own() && own_.insert(Own::kOwners).second) {
    start(Own::kOwners, cluster::Change(std::move(*exclusion)));
  }
  const auto transfer =
      placement_.step(map_, raft_.configuration(), *link_states_.table(), self_, interval, now_);
  if (transfer && raft_.transfer_leadership(transfer->target, now_)) {
    note(EventKind::kLeaderTransfer, "the leadership goes to member " +
                                         name_of(map_, transfer->target) + ": " + transfer->reason);
  }
}

void Group::compare_round_trip_times() {
  next_round_trip_times_ = now_ + DistantVoters::kInterval;
  RoundTripTimes own;
  for (const auto& [serial, pool] : map_.pools) {
    if (const auto time = detector_.round_trip_time(pool)) own.pools.push_back({serial, *time});
  }
  if (!leads_) {
    distant_voters_ = {};
    if (leader_ && *leader_ != self_ && !own.pools.empty()) send(*leader_, std::move(own));
    return;
  }
  distant_voters_.on_report(self_, own, now_);
  auto change = distant_voters_.step(map_, now_);
  if (change && may_start_own() && own_.insert(Own::kOwners).second) {
    start(Own::kOwners, cluster::Change(std::move(*change)));
  }
}

void Group::handle(MemberId from, const RoundTripTimes& message) {
  if (leads_) distant_voters_.on_report(from, message, now_);
}

void Group::tell_stored_indexes(MemberId to) {
  Advertisements message{{}, stored_.all()};
  if (!message.stored.empty() && versions_.program_of(to) != nullptr) send(to, std::move(message));
}

std::string Group::stored_indexes() const {
  Advertisements message{{}, stored_.all()};
  std::erase_if(message.stored, [this](const Stored& one) { return one.member == self_; });
  return message.stored.empty() ? "" : encode(MemberMessage(std::move(message)));
}

void Group::restore_stored_indexes(std::string_view bytes) {
  const auto decoded = decode_member_message(bytes);
  const auto* message = decoded ? std::get_if<Advertisements>(&*decoded) : nullptr;
  if (message == nullptr) return;
  for (const Stored& one : message->stored) stored_.add(one);
  stored_.keep_only(raft_.configuration());
}

void Group::handle(MemberId from, const Advertisements& message) {
  const raft::Configuration& configuration = raft_.configuration();
  for (const Stored& one : message.stored) {
    if (!configuration.contains(from) || !configuration.contains(one.member)) continue;
    if (one.member != self_) {
      stored_.add(one);
    } else if (one.life != life_ && one.index > last_index_at_start_) {
      was_set_back_ = true;
    }
  }
  if (configuration.contains(from) && !message.all.empty()) has_heard_link_states_ = true;
  if (!floods()) return;
  const std::shared_ptr<const Connectivity> before = link_states_.table();
  link_states_.on_advertisements(from, message, configuration, now_);
  const LinkState* known = before->find(from);
  const LinkState* state = link_states_.table()->find(from);
  if (known == nullptr || state == nullptr) return;
  // A second opinion soon tells whether the backend or the link has failed.
  for (const BackendSerial backend : state->silent_backends) {
    if (!std::ranges::binary_search(known->silent_backends, backend)) {
      detector_.on_traffic(backend, now_);
    }
  }
}

}  // namespace quorate::group
