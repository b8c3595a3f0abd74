// Feed: sends a voter's map to its observers. An observer first gets a snapshot, unless its map is
// recent enough, and then every change.
//
//   subscribed ──► Pieces of one snapshot ──► Changes ──► Changes …
//        └── has the map of an index that is still kept ──▲
//
// The voter also sends a Keepalive in each interval. Only Keepalives name the leader. An entry
// about one observer's session is not *urgent*: it goes with the next Keepalive, so an observer
// that comes or goes wakes no other one.
//
// Sending pauses while an observer has too many unconfirmed messages. If the entries that it lacks
// are dropped meanwhile, the observer gets a new snapshot. So a slow observer costs a bounded queue
// and delays no other. Observers at the same index share one encoded message. The class is pure.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "consensus/group/messages.h"
#include "consensus/group/options.h"
#include "consensus/group/output.h"
#include "consensus/raft/entry.h"
#include "consensus/raft/raft.h"

namespace quorate::group {

struct ObserverStatus {
  ConnectionId connection{};
  std::string name;
  SessionId session{};
  Index confirmed = 0;  ///< the applied index that the observer has reported
  Instant heard{};
};

class Feed {
 public:
  explicit Feed(const Options& options) : options_(options) {}

  /// Drops all kept entries and continues from the map at `index`.
  void restart(Index index);
  /// Adds the next applied entry.
  void append(raft::EntryRef entry, bool is_urgent);

  void on_connected(ConnectionId connection, const cluster::Program& program, Instant now);
  void on_lost(ConnectionId connection);
  /// These return false on a protocol violation: an observer must subscribe first, and only once.
  bool subscribe(ConnectionId connection, const Subscribe& message, const cluster::ClusterMap& map,
                 Instant now);
  bool confirm(ConnectionId connection, const Confirm& message, Instant now);
  bool set_interval(ConnectionId connection, Duration interval, Instant now);
  bool subscribed(ConnectionId connection) const;
  /// Returns true if the connection is closed or unknown. Messages from it may still arrive.
  bool is_gone(ConnectionId connection) const { return !observers_.contains(connection); }
  /// Also sends the entries that wait. Does nothing if the connection is closed.
  void answer(ConnectionId connection, const ProposeEnd& message);
  /// Ends all connections.
  void part(Goodbye::Reason reason);
  /// Extends the observers' timeouts by `gap`, a time during which this process was stalled.
  void extend_timeouts(Duration gap);
  /// Multiplies the observers' timeouts while this voter is slow itself (local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }

  /// The term and the leader, as this voter knows them.
  struct Leadership {
    raft::Term term = 0;
    std::optional<MemberId> leader;
    bool operator==(const Leadership&) const = default;
  };
  /// Queues all messages that are due.
  void pump(const cluster::ClusterMap& map, const Leadership& leadership, Instant now);
  Instant next_deadline() const { return next_pass_; }

  std::vector<ObserverEnvelope> take_sent() { return std::exchange(sent_, {}); }
  std::vector<ConnectionId> take_closed() { return std::exchange(closed_, {}); }
  /// Returns true if an observer has reported a new session since the last call.
  bool take_news() { return std::exchange(news_, false); }

  void on_health(ConnectionId connection, HealthSummary health);
  /// Sends the table to each observer that lacks it.
  void share(const std::shared_ptr<const Connectivity>& table);

  /// Returns LinkState::observers.
  std::vector<ObserverHealth> health();
  std::vector<SessionContact> sessions(Instant now) const;
  std::vector<ObserverGroup> observer_groups() const;
  std::vector<ObserverStatus> status() const;
  bool has_observer_without_session() const { return with_session_ < observers_.size(); }
  /// Returns the number of subscriptions that have ended while their observer had no session.
  uint64_t left_without_session() const { return left_without_session_; }

 private:
  struct Snapshot {
    Index index = 0;
    std::string bytes;
  };
  struct Observer {
    bool subscribed = false;
    std::string name;
    cluster::Program program;
    SessionId session{};
    Duration interval{};
    Index next = 0;                            ///< the next index to send
    std::shared_ptr<const Snapshot> snapshot;  ///< the snapshot being sent; `next` follows it
    size_t offset = 0;
    Index due = 0;           ///< the entries up to here are sent, even if none is urgent
    uint64_t sent = 0;       ///< Pieces and Changes
    uint64_t confirmed = 0;  ///< the number of those messages that the observer has confirmed
    Index confirmed_index = 0;
    Instant heard{};
    Instant next_keepalive = base::kNever;
    HealthSummary health;
    std::shared_ptr<const Connectivity> table;  ///< the last one that was sent
  };
  struct Message {
    Index last = 0;
    Bytes bytes;
  };

  void close(ConnectionId connection, Goodbye::Reason reason);
  void begin_snapshot(Observer& observer, const cluster::ClusterMap& map);
  void pump_all(const cluster::ClusterMap& map, Instant now);
  void pump_one(ConnectionId id, Observer& observer, const cluster::ClusterMap& map, Instant now);
  void send_entries(ConnectionId id, Observer& observer, const cluster::ClusterMap& map);
  const Message& changes_from(Index first);
  Index last() const { return base_ + log_.size(); }

  Options options_;
  uint32_t multiplier_ = 1;
  std::map<ConnectionId, Observer> observers_;
  Index base_ = 0;    ///< the index before the first kept entry
  Index urgent_ = 0;  ///< the last urgent entry
  std::deque<raft::EntryRef> log_;
  size_t log_bytes_ = 0;
  std::map<Index, Message> messages_;  ///< cache by first index; cleared by append()
  std::shared_ptr<const Snapshot> snapshot_;
  bool all_ready_ = false;
  std::set<ConnectionId> ready_;
  Instant next_pass_ = base::kNever;
  Leadership told_;      ///< the value last sent to all observers
  Bytes keepalive_;      ///< cache; cleared by pump()
  ConnectionId well_{};  ///< the observer without incidents that health() names
  size_t with_session_ = 0;
  bool news_ = false;
  uint64_t left_without_session_ = 0;
  std::vector<ObserverEnvelope> sent_;
  std::vector<ConnectionId> closed_;
};

}  // namespace quorate::group
