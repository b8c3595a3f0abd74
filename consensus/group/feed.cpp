#include "consensus/group/feed.h"

#include <algorithm>

#include "consensus/base/assert.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

constexpr Duration kMinInterval = std::chrono::milliseconds(10);
constexpr Duration kMaxInterval = std::chrono::seconds(60);
/// A cached snapshot is replaced after this many entries, because each new observer applies them.
constexpr Index kMaxEntriesAfterSnapshot = 256;

/// Returns the silence after which an observer is disconnected.
Duration timeout_for(Duration interval) {
  return std::min(20 * interval, 4 * interval + std::chrono::seconds(2));
}

/// The observers form ten groups that take turns, so that one pass serves many but not all.
Instant next_turn(ConnectionId connection, Duration interval, Instant now) {
  const Duration phase = interval / 10 * static_cast<int>(number(connection) % 10);
  return now + interval - (now.time_since_epoch() + phase) % interval;
}

Bytes shared(const VoterMessage& message) {
  return std::make_shared<const std::string>(encode(message));
}

}  // namespace

void Feed::restart(Index index) {
  base_ = urgent_ = index;
  log_.clear();
  log_bytes_ = 0;
  messages_.clear();
  snapshot_ = nullptr;
  all_ready_ = true;
}

void Feed::append(raft::EntryRef entry, bool is_urgent) {
  ASSERT(entry->index == last() + 1);
  log_bytes_ += raft::cost(*entry);
  log_.push_back(std::move(entry));
  while (log_.size() > options_.feed_entries || log_bytes_ > options_.feed_bytes) {
    log_bytes_ -= raft::cost(*log_.front());
    log_.pop_front();
    ++base_;
  }
  messages_.clear();
  if (!is_urgent) return;
  urgent_ = last();
  all_ready_ = true;
}

void Feed::on_connected(ConnectionId connection, const cluster::Program& program, Instant now) {
  on_lost(connection);
  Observer& observer = observers_[connection];
  observer.program = program;
  observer.heard = now;
  observer.interval = options_.keepalive_interval;
  next_pass_ = std::min(next_pass_, now + timeout_for(observer.interval));
  if (observers_.size() > options_.max_observers) close(connection, Goodbye::Reason::kTooMany);
}

void Feed::close(ConnectionId connection, Goodbye::Reason reason) {
  sent_.push_back({connection, shared(Goodbye{reason})});
  closed_.push_back(connection);
  on_lost(connection);
}

void Feed::on_lost(ConnectionId connection) {
  const auto found = observers_.find(connection);
  if (found == observers_.end()) return;
  if (found->second.subscribed && found->second.session == SessionId{}) ++left_without_session_;
  if (found->second.session != SessionId{}) --with_session_;
  observers_.erase(found);
}

void Feed::part(Goodbye::Reason reason) {
  while (!observers_.empty()) close(observers_.begin()->first, reason);
}

void Feed::extend_timeouts(Duration gap) {
  for (auto& [id, observer] : observers_) observer.heard += gap;
}

bool Feed::subscribed(ConnectionId connection) const {
  const auto found = observers_.find(connection);
  return found != observers_.end() && found->second.subscribed;
}

bool Feed::subscribe(ConnectionId connection, const Subscribe& message,
                     const cluster::ClusterMap& map, Instant now) {
  const auto found = observers_.find(connection);
  if (found == observers_.end()) return true;  // the message crossed a Goodbye
  Observer& observer = found->second;
  if (observer.subscribed) return false;
  if (message.version != kProtocolVersion) {
    close(connection, Goodbye::Reason::kProtocol);
    return true;
  }
  if (message.cluster && map.cluster && message.cluster != map.cluster) {
    close(connection, Goodbye::Reason::kOtherCluster);
    return true;
  }
  observer.subscribed = true;
  observer.name = message.name;
  // An index is valid only within its generation. An observer that is ahead waits for this voter.
  const bool known = message.index > 0 && message.generation == map.generation &&
                     message.cluster == map.cluster && message.index >= base_;
  observer.next = known ? message.index + 1 : 0;
  observer.confirmed_index = message.index;
  return set_interval(connection, message.interval, now);
}

bool Feed::set_interval(ConnectionId connection, Duration interval, Instant now) {
  const auto found = observers_.find(connection);
  if (found == observers_.end()) return true;
  Observer& observer = found->second;
  if (!observer.subscribed) return false;
  observer.interval = std::clamp(interval, kMinInterval, kMaxInterval);
  observer.heard = observer.next_keepalive = now;
  ready_.insert(connection);
  return true;
}

bool Feed::confirm(ConnectionId connection, const Confirm& message, Instant now) {
  const auto found = observers_.find(connection);
  if (found == observers_.end()) return true;
  Observer& observer = found->second;
  if (!observer.subscribed || message.messages > observer.sent) return false;
  observer.heard = now;
  observer.confirmed = std::max(observer.confirmed, message.messages);
  observer.confirmed_index = message.index;
  if (observer.session != message.session) {
    if (observer.session == SessionId{}) ++with_session_;
    if (message.session == SessionId{}) --with_session_;
    observer.session = message.session;
    news_ = true;
  }
  ready_.insert(connection);
  return true;
}

void Feed::answer(ConnectionId connection, const ProposeEnd& message) {
  const auto found = observers_.find(connection);
  if (found == observers_.end()) return;
  sent_.push_back({connection, shared(message)});
  found->second.due = last();
  ready_.insert(connection);
}

// ---- Sending.

void Feed::pump(const cluster::ClusterMap& map, const Leadership& leadership, Instant now) {
  keepalive_ = nullptr;
  if (std::exchange(told_, leadership) != leadership) {
    for (auto& [id, observer] : observers_) observer.next_keepalive = now;
    all_ready_ = true;
  }
  if (std::exchange(all_ready_, false) || now >= next_pass_) {
    pump_all(map, now);
  } else {
    for (const ConnectionId id : ready_) {
      const auto found = observers_.find(id);
      if (found != observers_.end()) pump_one(id, found->second, map, now);
    }
  }
  ready_.clear();
}

void Feed::pump_all(const cluster::ClusterMap& map, Instant now) {
  next_pass_ = base::kNever;
  std::vector<ConnectionId> silent;
  for (auto& [id, observer] : observers_) {
    const Instant deadline = observer.heard + timeout_for(observer.interval) * multiplier_;
    if (now > deadline) {
      silent.push_back(id);
      continue;
    }
    next_pass_ = std::min(next_pass_, deadline + Duration(1));
    pump_one(id, observer, map, now);
  }
  // Not every observer's deadline may cause a pass over all observers.
  next_pass_ = std::max(next_pass_, now + kMinInterval / 2);
  for (const ConnectionId id : silent) close(id, Goodbye::Reason::kProtocol);
}

void Feed::pump_one(ConnectionId id, Observer& observer, const cluster::ClusterMap& map,
                    Instant now) {
  if (!observer.subscribed) return;
  const bool needs_keepalive = now >= observer.next_keepalive;
  if (needs_keepalive) observer.due = last();
  send_entries(id, observer, map);
  if (needs_keepalive) {
    if (keepalive_ == nullptr) keepalive_ = shared(Keepalive{last(), told_.term, told_.leader});
    sent_.push_back({id, keepalive_});
    observer.next_keepalive = next_turn(id, observer.interval, now);
  }
  next_pass_ = std::min(next_pass_, observer.next_keepalive);
}

void Feed::send_entries(ConnectionId id, Observer& observer, const cluster::ClusterMap& map) {
  while (observer.sent - observer.confirmed < options_.feed_in_flight) {
    // An observer needs a snapshot if its next entry is no longer kept.
    if (observer.snapshot == nullptr && observer.next <= base_) begin_snapshot(observer, map);
    if (observer.snapshot != nullptr) {
      const std::string& bytes = observer.snapshot->bytes;
      Piece piece{observer.offset, bytes.size(),
                  bytes.substr(observer.offset, options_.feed_message_bytes)};
      observer.offset += piece.data.size();
      sent_.push_back({id, shared(piece)});
      if (observer.offset == bytes.size()) {
        observer.next = observer.snapshot->index + 1;
        observer.snapshot = nullptr;
      }
    } else if (observer.next <= std::max(urgent_, observer.due)) {
      const Message& message = changes_from(observer.next);
      sent_.push_back({id, message.bytes});
      observer.next = message.last + 1;
    } else {
      return;
    }
    ++observer.sent;
  }
}

void Feed::begin_snapshot(Observer& observer, const cluster::ClusterMap& map) {
  // The cached snapshot must reach the kept entries, and not be older than the observer's map.
  const Index wanted = std::min(std::max(base_, observer.confirmed_index), map.index);
  if (snapshot_ == nullptr || snapshot_->index < wanted ||
      snapshot_->index + kMaxEntriesAfterSnapshot < map.index) {
    snapshot_ = std::make_shared<const Snapshot>(Snapshot{map.index, cluster::encode(map)});
  }
  observer.snapshot = snapshot_;
  observer.offset = 0;
}

const Feed::Message& Feed::changes_from(Index first) {
  const auto [place, is_new] = messages_.try_emplace(first);
  Message& message = place->second;
  if (!is_new) return message;
  Changes changes;
  changes.previous = first - 1;
  size_t bytes = 0;
  for (Index index = first; index <= last() && bytes < options_.feed_message_bytes; ++index) {
    const raft::Entry& entry = *log_[index - base_ - 1];
    changes.last = index;
    bytes += raft::cost(entry);
    if (const auto* command = std::get_if<raft::Command>(&entry.data)) {
      if (mutated(Mutation::kFeedSkipsEntries) && index % 16 == 0) continue;
      changes.entries.push_back({index, command->bytes});
    } else if (const auto* members = std::get_if<raft::Configuration>(&entry.data)) {
      changes.entries.push_back({index, *members});
    }
  }
  message = {changes.last, shared(changes)};
  return message;
}

// ---- Link states.

void Feed::on_health(ConnectionId connection, HealthSummary health) {
  const auto found = observers_.find(connection);
  if (found != observers_.end()) found->second.health = std::move(health);
}

void Feed::share(const std::shared_ptr<const Connectivity>& table) {
  Bytes bytes;
  for (auto& [id, observer] : observers_) {
    if (!observer.subscribed) continue;
    if (std::exchange(observer.table, table) == table) continue;
    if (bytes == nullptr) {
      Advertisements message;
      for (const auto& [origin, state] : table->members) {
        message.all.push_back({.origin = origin, .state = state});
      }
      bytes = shared(message);
    }
    sent_.push_back({id, bytes});
  }
}

std::vector<ObserverHealth> Feed::health() {
  constexpr size_t kMaxOverloaded = 3;
  const auto is_well = [](const Observer& one) {
    return one.health.incidents.empty() && !one.health.pools.empty();
  };
  // Each other choice goes to all observers. So it stays, and the newest will probably stay
  // longest.
  const bool keeps_choice = observers_.contains(well_) && is_well(observers_.at(well_));
  if (!keeps_choice) well_ = {};
  std::vector<ObserverHealth> overloaded;
  std::vector<ObserverHealth> some;
  for (const auto& [id, observer] : observers_) {
    if (!keeps_choice && is_well(observer)) well_ = id;
    const std::vector<IncidentSummary>& all = observer.health.incidents;
    const auto overload = std::ranges::find_if(all, &IncidentSummary::is_overload);
    if (overload != all.end() && overloaded.size() < kMaxOverloaded)
      overloaded.push_back({observer.name, {.incidents = {*overload}}});
    const auto other = std::ranges::find_if_not(all, &IncidentSummary::is_overload);
    if (other != all.end() && some.size() < kMaxSummaryObservers)
      some.push_back({observer.name, {.incidents = {*other}}});
  }
  some.resize(std::min(some.size(), kMaxSummaryObservers - 1 - overloaded.size()));
  some.insert(some.end(), overloaded.begin(), overloaded.end());
  if (const auto well = observers_.find(well_); well != observers_.end())
    some.push_back({well->second.name, well->second.health});
  return some;
}

// ---- For reports.

std::vector<SessionContact> Feed::sessions(Instant now) const {
  std::vector<SessionContact> sessions;
  for (const auto& [id, observer] : observers_) {
    if (observer.session == SessionId{}) continue;
    sessions.push_back({observer.session, now - observer.heard, observer.confirmed_index});
  }
  return sessions;
}

std::vector<ObserverGroup> Feed::observer_groups() const {
  std::map<std::pair<cluster::ClusterVersion, std::string_view>, ObserverGroup> by_program;
  for (const auto& [id, observer] : observers_) {
    if (!observer.subscribed) continue;
    ObserverGroup& observer_group =
        by_program[{observer.program.cluster_version, observer.program.release}];
    if (observer_group.count++ == 0) {
      observer_group.program = observer.program;
      // The name goes to an operator's terminal.
      for (const char c : observer.name) observer_group.name += c > ' ' && c <= '~' ? c : '?';
    }
    if (observer.session != SessionId{}) observer_group.sessions.push_back(observer.session);
  }
  std::vector<ObserverGroup> oldest;
  for (auto& [program, observer_group] : by_program) {
    if (oldest.size() < kMaxObserverGroups) oldest.push_back(std::move(observer_group));
  }
  return oldest;
}

std::vector<ObserverStatus> Feed::status() const {
  std::vector<ObserverStatus> all;
  all.reserve(observers_.size());
  for (const auto& [id, observer] : observers_) {
    all.push_back({.connection = id,
                   .name = observer.name,
                   .session = observer.session,
                   .confirmed = observer.confirmed_index,
                   .heard = observer.heard});
  }
  return all;
}

}  // namespace quorate::group
