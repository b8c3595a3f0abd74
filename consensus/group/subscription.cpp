// The connection to a voter, and the map that comes over it.
//
//   kNone ──next_try──► kConnecting ──on_connected──► kOpen: Subscribe; Pieces, Changes, Keepalives
//     ▲                    │ on_lost, timeout           │ on_lost, timeout, Goodbye, no leader
//     └────────────────────┴────────────────────────────┘
//
// Each attempt goes to the next voter, with a pause after all voters have been tried.
#include <algorithm>

#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/mutation.h"
#include "consensus/group/observer_core.h"
#include "consensus/raft/jumps.h"

namespace quorate::group {

/// Returns the keepalive interval. Only a session without its own TTL needs the short interval.
Duration ObserverCore::wanted_interval() const {
  const Duration ttl = std::chrono::milliseconds(process_.session_ttl_ms);
  const bool often = process_.wants_session && ttl == Duration(0);
  const bool outlasts_move =
      often ? !process_.coordinator
            : !process_.wants_session || ttl >= options_.observer_session_timeout;
  if (is_idle_ && outlasts_move && map_.cluster_version >= 4)
    return options_.idle_keepalive_interval;
  return options_.keepalive_interval * (often ? 1 : 5);
}

void ObserverCore::set_idle(bool is_idle, Instant now) {
  now_ = now;
  is_idle_ = is_idle;
  adjust_interval();
}

void ObserverCore::adjust_interval() {
  const Duration wanted = wanted_interval();
  if (wanted == interval_ || (link_ == Link::kOpen && voters_program_.cluster_version < 4)) return;
  const Duration before = timeout();
  interval_ = wanted;
  if (link_ != Link::kOpen) return;
  // The voter has been silent with good reason, and needs time to answer.
  const Duration excused = std::max(before - timeout(), Duration(0));
  heard_ = std::min(heard_ + excused, now_);
  led_ = std::min(led_ + excused, now_);
  send(SetInterval{interval_});
  confirm();
}

/// Returns how often all voters have been tried since one last brought the map up to date.
size_t ObserverCore::failed_rounds() const {
  return tries_ / std::max<size_t>(known_voters().size(), 1);
}

Instant ObserverCore::deadline_of_link() const {
  // Below cluster version 4, a longer wait would cost the session.
  const Duration multiplied =
      timeout() * (map_.cluster_version >= 4 ? local_health_.multiplier(now_) : 1);
  if (link_ == Link::kOpen) {
    constexpr int kLongestSilence = 16;  // in short intervals; the voter gives up after 20
    const Duration longest = std::max(timeout(), options_.keepalive_interval * kLongestSilence);
    return heard_ + std::min(multiplied, longest) +
           (has_excused_silence_ ? interval_ : Duration(0));
  }
  // The other voters are slow while all observers of a failed one come to them.
  constexpr int kLongestConnect = 20;  // in short intervals
  const auto tries = static_cast<int>(std::clamp<size_t>(tries_, 1, kLongestConnect));
  return heard_ + std::min(multiplied * tries, options_.keepalive_interval * kLongestConnect);
}

/// Called when the deadline has passed.
void ObserverCore::check_link() {
  // A process that was stalled has not read its socket yet.
  const bool was_stalled = link_ == Link::kOpen && now_ > next_confirm_ + interval_;
  if (was_stalled && !has_excused_silence_) {
    has_excused_silence_ = true;
    heard_ = now_ - timeout();
    return;
  }
  local_health_.on_timeout(now_);
  leave(link_ == Link::kOpen ? "the voter stopped responding" : "connect timed out");
}

/// Returns the map's voters, then the initial addresses, without duplicates.
std::vector<std::string> ObserverCore::known_voters() const {
  std::vector<std::string> known;
  const auto add = [&](const std::string& address) {
    if (!address.empty() && std::ranges::find(known, address) == known.end()) {
      known.push_back(address);
    }
  };
  for (const auto& [id, member] : map_.members) {
    if (member.role == cluster::MemberRole::kVoter) add(member.address);
  }
  for (const std::string& address : voters_) add(address);
  return known;
}

void ObserverCore::connect() {
  const std::vector<std::string> known = known_voters();
  if (known.empty()) {
    next_try_ = now_ + options_.reconnect_backoff_max;
    return;
  }
  // Take the next voter in turn. The first choice and the direction are random, to spread the
  // observers.
  const auto last = std::ranges::find(known, voter_);
  const size_t step = goes_backwards_ ? known.size() - 1 : 1;
  const size_t next = last == known.end() ? random_.below(known.size())
                                          : static_cast<size_t>(last - known.begin()) + step;
  voter_ = known[next % known.size()];
  ++tries_;
  link_ = Link::kConnecting;
  heard_ = now_;
  output_.connect = voter_;
}

/// Resets the connection's state, schedules a reconnect, and ends the requests in flight.
void ObserverCore::lose() {
  link_ = Link::kNone;
  output_.connect.reset();
  output_.send.clear();
  snapshot_.clear();
  messages_ = 0;
  term_ = 0;
  leader_.reset();
  if (!connectivity_->members.empty()) connectivity_ = std::make_shared<const Connectivity>();
  check_whether_behind();
  if (failed_rounds() == 0) {
    next_try_ = now_;
  } else {
    const size_t rounds = std::min<size_t>(failed_rounds() - 1, 16);
    const Duration pause =
        std::min(options_.reconnect_backoff * (1 << rounds), options_.reconnect_backoff_max);
    // The jitter keeps the observers of a failed voter from reconnecting all at once.
    next_try_ = now_ + pause / 2 + Duration(random_.between(0, pause.count() / 2));
  }
  std::vector<uint64_t> sent;
  for (const auto& [number, pending] : pending_) {
    if (pending.sent) sent.push_back(number);
  }
  for (const uint64_t number : sent) finish(number, Unknown{});
}

void ObserverCore::leave(const std::string& why) {
  note(EventKind::kSubscription, "disconnecting from " + voter_ + ": " + why);
  lose();
  output_.disconnect = true;
}

void ObserverCore::on_connected(raft::MemberId member, const cluster::Program& program,
                                Instant now) {
  now_ = now;
  if (link_ != Link::kConnecting) return;
  link_ = Link::kOpen;
  voters_id_ = member;
  voters_program_ = program;
  heard_anything_ = has_excused_silence_ = false;
  heard_ = led_ = now;
  leaderless_timeout_ = options_.leaderless_timeout;
  if (failed_rounds() != 0)
    leaderless_timeout_ += Duration(random_.between(0, 2 * leaderless_timeout_.count()));
  Subscribe subscribe{.name = process_.name, .interval = interval_};
  if (has_map_) {
    subscribe.cluster = map_.cluster;
    subscribe.generation = map_.generation;
    subscribe.index = map_.index;
  }
  send(subscribe);
  confirm();  // keeps the session alive without waiting for the next interval
  if (health_ != HealthSummary{}) send_health();
  send_waiting();
}

void ObserverCore::on_lost(Instant now) {
  now_ = now;
  if (link_ == Link::kNone) return;
  if (link_ == Link::kOpen) note(EventKind::kSubscription, "lost the connection to " + voter_);
  lose();
}

bool ObserverCore::on_message(std::string_view bytes, Instant now) {
  now_ = now;
  if (link_ != Link::kOpen) return true;
  auto message = decode_voter_message(bytes);
  if (!message) {
    note(EventKind::kProtocol, voter_ + " sent an invalid message");
    leave("the voter sent an invalid message");
    return false;
  }
  if (!std::exchange(heard_anything_, true))
    note(EventKind::kSubscription, "subscribed to " + voter_);
  heard_ = now;
  has_excused_silence_ = false;
  std::visit([this](auto&& one) { handle(std::forward<decltype(one)>(one)); }, std::move(*message));
  adjust_interval();
  check_whether_behind();
  want_session();
  return true;
}

// ---- The map.

void ObserverCore::handle(Piece message) {
  ++messages_;
  if (message.offset == 0) snapshot_.clear();
  if (message.offset != snapshot_.size()) return leave("a piece of a snapshot is missing");
  if (message.size > options_.raft.max_snapshot_bytes) {
    return leave("the voter's snapshot is too large");
  }
  snapshot_ += message.data;
  if (snapshot_.size() == message.size) take_map(std::exchange(snapshot_, {}));
  if (link_ == Link::kOpen) confirm();
}

void ObserverCore::take_map(const std::string& bytes) {
  if (const auto why = cluster::too_old_for_map(bytes, process_.program))
    return become_outdated(*why);
  auto decoded = cluster::decode_map(bytes);
  if (!decoded) return leave("the voter's map cannot be read");
  cluster::ClusterMap& map = decoded.value();
  const bool other = has_map_ && map_.cluster && map.cluster != map_.cluster;
  // Never go back to an older map. The new voter may lag behind the previous voter.
  const bool older = has_map_ && (map.generation < map_.generation ||
                                  (map.generation == map_.generation && map.index < map_.index));
  if (other && !map.cluster) return leave("the voter has not applied its log yet");
  if (other) return leave("the voter's map belongs to another cluster");
  if (older) return leave("the voter's map is older than this proxy's map");
  if (map.index > map_.index + raft::kMaxCatchUp) {
    return leave("the voter's log index is implausibly high");
  }
  // A recovery may return to an older cluster version.
  if (map.generation > map_.generation) {
    outdated_.clear();
    is_voter_set_back_ = false;
  }
  if (is_voter_set_back_) return;
  map_ = std::move(map);
  has_map_ = true;
  watch_map();
}

void ObserverCore::handle(const Changes& message) {
  ++messages_;
  if (is_voter_set_back_) return confirm();
  const bool gap = !has_map_ || message.previous != map_.index;
  if (gap && !mutated(Mutation::kObserverSkipsGaps)) return leave("changes are missing");
  if (message.last > map_.index + raft::kMaxCatchUp) {
    return leave("the voter's log index is implausibly high");
  }
  for (const FeedEntry& entry : message.entries) {
    if (entry.index > map_.index && !apply(entry)) return;
  }
  map_.index = std::max(map_.index, message.last);
  watch_map();
  confirm();
}

/// Returns false, and leaves the map unchanged, if the entry cannot be applied.
bool ObserverCore::apply(const FeedEntry& entry) {
  if (const auto* configuration = std::get_if<raft::Configuration>(&entry.data)) {
    cluster::apply(map_, entry.index, *configuration);
    return true;
  }
  const auto read =
      cluster::read_committed(map_, std::get<std::string>(entry.data), process_.program);
  if (!read) {
    watch_map();
    become_outdated(read.error());
    return false;
  }
  const std::optional<cluster::Change>& change = read.value();
  if (!change) return true;
  const std::string text = cluster::describe(map_, *change);
  if (cluster::apply(map_, entry.index, *change) &&
      !std::holds_alternative<cluster::RenewLease>(*change)) {
    output_.events.push_back(event_of_change(EventKind::kApplied, text, *change));
  }
  return true;
}

void ObserverCore::become_outdated(const std::string& why) {
  if (std::exchange(outdated_, why) != why) note(EventKind::kUpgradeNeeded, why);
  leave("this proxy must be upgraded");
}

void ObserverCore::watch_map() {
  map_changed_ = true;
  voters_index_ = std::max(voters_index_, map_.index);
  const cluster::Session* own = map_.find_session(process_.nonce);
  const SessionId before = std::exchange(session_, own == nullptr ? SessionId{} : own->id);
  if (session_ == before) return;
  output_.events.push_back(event_of_session(before, session_));
}

void ObserverCore::handle(const Keepalive& message) {
  // A voter tells at once that it has lost its leader, however long the interval is.
  if (leader_ && interval_ == options_.idle_keepalive_interval) led_ = now_;
  if (now_ >= next_confirm_ - interval_) confirm();
  voters_index_ = message.index;
  term_ = message.term;
  leader_ = message.leader;
  is_leaderless_ = !leader_;
  if (is_ahead_of_only_voter()) is_voter_set_back_ = true;
  if (leader_) led_ = now_;
  if (!leader_ && now_ - led_ >= leaderless_timeout_) leave("the voter knows no leader");
}

void ObserverCore::handle(const Goodbye& message) { leave(to_string(message.reason)); }

void ObserverCore::handle(Advertisements message) {
  Connectivity table;
  for (Advertisement& one : message.all) table.members[one.origin] = std::move(one.state);
  connectivity_ = std::make_shared<const Connectivity>(std::move(table));
}

void ObserverCore::set_health(HealthSummary health) {
  if (health == health_) return;
  health_ = std::move(health);
  send_health();
}

void ObserverCore::send_health() {
  if (link_ == Link::kOpen) send(health_);
}

void ObserverCore::confirm() {
  send(Confirm{messages_, map_.index, session_});
  next_confirm_ = now_ + interval_ * 3 / 2;  // unless a Keepalive comes first
}

/// A voter without peers never lags, so its data_dir was set back.
bool ObserverCore::is_ahead_of_only_voter() const {
  const auto is_voter = [](const auto& one) {
    return one.second.role == cluster::MemberRole::kVoter;
  };
  return leader_ == voters_id_ && voters_index_ < map_.index &&
         std::ranges::count_if(map_.members, is_voter) == 1;
}

void ObserverCore::check_whether_behind() {
  const bool hears = link_ == Link::kOpen && heard_anything_ && now_ <= led_ + timeout();
  // A new connection proves nothing while no voter knows a leader.
  const bool stays_behind = is_leaderless_ && behind_since_ != base::kNever;
  if (hears && !stays_behind && !is_voter_set_back_ && has_map_ && outdated_.empty() &&
      map_.index >= voters_index_) {
    tries_ = 0;
    leaderless_timeout_ = options_.leaderless_timeout;
    behind_since_ = base::kNever;
  } else if (behind_since_ == base::kNever) {
    behind_since_ = now_;
  }
}

}  // namespace quorate::group
