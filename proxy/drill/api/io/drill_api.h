// DrillApi: answers POST /api/v1/drill (drill_request.h).
//
// "begin" and "fault" need the cluster's agreement. This class repeats them with the same nonce
// while the outcome is open, and also learns of their success from a gossip message: a fault may
// cut off the leader's answer. All other requests take effect at once, without a majority.
//
//   200 done   400 invalid body   403 this proxy has only observer_secret   409 refused
//   503 not done, because there is no leader   504 the outcome is unknown
//
// Bounds: kMaxWaiting requests wait, each for at most kTimeout. Runs on the control loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "proxy/config/settings.h"
#include "proxy/drill/api/drill_request.h"
#include "proxy/drill/api/io/drill_agent.h"

namespace quorate::drill {

class DrillApi {
 public:
  using Answer = std::function<void(int status, std::string json)>;

  /// The references must outlive this object. `least_number` returns the lowest number that a new
  /// drill may get, so that no kept report is replaced.
  DrillApi(const config::Settings& settings, const control::Topology& topology, DrillAgent& agent,
           member::Membership& membership, std::function<uint64_t()> least_number)
      : settings_(settings),
        topology_(topology),
        agent_(agent),
        membership_(membership),
        least_number_(std::move(least_number)) {}

  void take(const std::string& body, Answer answer);
  /// Goes on with the waiting requests. Called after each update and each message of the
  /// DrillAgent.
  void update();

 private:
  static constexpr size_t kMaxWaiting = 64;
  static constexpr base::Duration kTimeout = std::chrono::seconds(5);

  struct Reply {
    int status = 0;
    std::string json;
  };
  struct Waiting {
    DrillRequest request;
    Answer answer;
    base::Instant deadline{};
    std::string secret{};  ///< of the drill that `change` begins
    cluster::Nonce nonce{};
    int64_t began_ms = 0;
    std::optional<cluster::Change> change{};  ///< set while the cluster may have taken it
    base::Instant next_try{};
    bool is_sent = false;
    bool was_unknown = false;
    std::optional<Reply>
        verdict{};  ///< the leader's answer, given if the drill state shows no better
  };

  std::optional<Reply> refusal_of(const DrillRequest& request) const;
  std::optional<Reply> carry_out(DrillRequest& request);
  std::optional<Reply> reply_to(const Waiting& waiting, base::Instant now) const;
  std::optional<Reply> reply_to_begin(const Waiting& waiting) const;
  std::optional<Reply> reply_to_fault(const Waiting& waiting) const;
  void propose(uint64_t id, base::Instant now);
  void on_outcome(uint64_t id, const group::Outcome& outcome);
  bool is_running(uint64_t number) const;
  bool may_miss_a_drill() const;
  std::string why_not_running(uint64_t number) const;
  Targets targets() const;

  const config::Settings& settings_;
  const control::Topology& topology_;
  DrillAgent& agent_;
  member::Membership& membership_;
  const std::function<uint64_t()> least_number_;
  std::map<uint64_t, Waiting> waiting_;
  uint64_t last_id_ = 0;
};

}  // namespace quorate::drill
