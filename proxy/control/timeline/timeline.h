// Timeline: what this proxy has seen happen, in order and in plain words. Pure. The process has one
// instance, on the control thread. /api/v1/timeline, the page and a drill's report read it.
//
// Invariants: the events ascend by time; there are at most kMaxEvents, and the oldest leave first;
// no text is longer than kMaxTextBytes; at most kMaxClientCommands events are commands of clients,
// so that no client pushes the others out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

namespace quorate::control {

enum class EventKind : uint8_t {
  kNoticed,         ///< this proxy has seen the first sign that a backend fails
  kEjected,         ///< a backend is out of service; `seen_by` names the members that saw it fail
  kRingChanged,     ///< this proxy has handed the pool's new ring, `epoch`, to its workers
  kConnected,       ///< a backend answers this proxy again; it may not be in use yet
  kFilling,         ///< a backend has begun to receive its data
  kInUse,           ///< a backend serves again, or is a replica in sync
  kPrimaryChanged,  ///< `backend` is the new primary of its shard
  kAddressChanged,  ///< this proxy has moved its connections to another IP address of `backend`
  kWritesLost,      ///< a failover has lost writes; a later event with the same `number` knows more
  kLeader,          ///< `member` leads the cluster
  kMemberDown,
  kMemberUp,
  kIncidentBegan,
  kIncidentEnded,
  kDrillBegan,
  kFaultBegan,
  kFaultEnded,
  kDrillEnded,
  kOperatorChange,  ///< an operator has asked `member` for a change
  kClientCommand,   ///< a client of `member` has sent FLUSHALL, CONFIG SET or the like
};

enum class EventLevel : uint8_t { kInfo, kWarn, kError };

/// Returns "noticed", "ring_changed", and so on.
const char* to_string(EventKind kind);
const char* to_string(EventLevel level);

struct TimelineEvent {
  uint64_t time_ms = 0;  ///< since 1970; the cluster's time where there is one
  EventKind kind{};
  EventLevel level = EventLevel::kInfo;
  std::string pool{};
  std::string backend{};  ///< the address
  std::string member{};   ///< the name
  std::vector<std::string> seen_by{};
  uint64_t epoch = 0;  ///< the pool's epoch after the event; 0 if no ring has changed
  std::string text{};  ///< one sentence for a person, without client data

  // Only for kWritesLost.
  uint64_t number = 0;              ///< the failover's number in its pool
  uint64_t count = 0;               ///< the lost writes; 0 also if the amount is unknown
  bool is_exact = false;            ///< true if the writes were counted, and not estimated
  std::vector<std::string> keys{};  ///< some of the keys; only `member` knows them
  std::string file{};               ///< has the lost writes; in the data_dir of `member`

  // Only for kClientCommand, whose `count` is the number of commands.
  std::string client_user{};
  std::string client_address{};

  bool operator==(const TimelineEvent&) const = default;
};

class Timeline {
 public:
  static constexpr size_t kMaxEvents = 8192;
  static constexpr size_t kMaxClientCommands = 1024;
  static constexpr size_t kMaxTextBytes = 512;

  /// Inserts the event after all events that are not later.
  void add(TimelineEvent event);
  /// Returns the events at or after `time_ms`, the oldest first.
  std::vector<TimelineEvent> since(uint64_t time_ms) const;
  /// Returns the time of the newest event that had to leave, or 0.
  uint64_t forgotten_until_ms() const { return forgotten_until_ms_; }

 private:
  std::deque<TimelineEvent> events_;
  uint64_t forgotten_until_ms_ = 0;
};

}  // namespace quorate::control
