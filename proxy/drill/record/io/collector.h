// Collector: answers GET /api/v1/drill/observations with the observations of all proxies.
//
//   admin port ──► this proxy ── "testify" ──► every other proxy's Recorder
//                              ◄─ "testimony" ─┘      (the topics of the messages)
//
// The messages pass every injected fault, and need no leader. A message may be lost, so a proxy
// that is missing is asked again until the timeout ends. Requests of one form share one collection.
// Runs on the control loop.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/drill/record/collection.h"
#include "proxy/drill/record/io/recorder.h"
#include "proxy/member/membership.h"

namespace quorate::drill {

class Collector {
 public:
  using Answer = std::function<void(int status, std::string json)>;

  /// The arguments must outlive this object.
  Collector(const control::Topology& topology, const control::FaultTracker& faults,
            Recorder& recorder, member::Membership& membership);

  /// Called after each update of the recorder, and ten times a second.
  void update(bool is_running, base::Instant now);
  void on_message(const member::DrillMessage& message);
  void collect(uint64_t number, bool is_brief, Answer answer);

 private:
  struct Open {
    uint64_t id = 0;
    Collection collection;
    base::Instant earliest_end{};
    base::Instant deadline{};
    base::Instant ask_again{};
    std::vector<Answer> answers{};
  };

  void ask(const std::string& proxy, bool is_brief);
  void answer_question(const member::DrillMessage& message);
  void take(const std::string& proxy, bool is_trusted, uint64_t id, std::string_view bytes);
  void end_if_due(std::optional<Open>& open, base::Instant now);

  const control::Topology& topology_;
  const control::FaultTracker& faults_;
  Recorder& recorder_;
  member::Membership& membership_;
  uint64_t drill_ = 0;
  uint64_t map_index_ = 0;
  std::set<std::string> expected_;  ///< the proxies that were known at some time of the drill
  uint64_t last_id_;
  std::array<std::optional<Open>, 2> open_;  ///< the full form, and the brief form
};

}  // namespace quorate::drill
