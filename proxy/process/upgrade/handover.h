// Handover: the planned changes of a member's process, in an order that no client notices.
//
//   start     GracefulStart
//   distance  GracefulRebalance
//   SIGTERM   leave(): GracefulStop; the process then closes its clients
//   upgrade   new process                       old process
//             subscribes: when_subscribed() ──► give_up(): subscribes, GracefulStop, closes the log
//             locks the data directory ◄────────┘
//             GracefulStart: when_voting() ───► transfers its clients; an observer until it ends
//             (fails or dies) ────────────────► take_back(): locks the directory, GracefulStart
//
// A proxy without a log has nothing to hand over. All steps are polled by one timer of the control
// loop, which runs only while a change is under way.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "consensus/base/time.h"
#include "proxy/common/timer.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/io/forwarding.h"
#include "proxy/member/local_member.h"
#include "proxy/member/membership.h"
#include "proxy/process/upgrade/graceful_rebalance.h"
#include "proxy/process/upgrade/graceful_start.h"
#include "proxy/process/upgrade/graceful_stop.h"
#include "proxy/process/upgrade/handover_parts.h"

namespace quorate::process {

class Handover {
 public:
  using OnVoting = std::function<void(const std::optional<std::string>& problem)>;

  /// `publish_plan` is called when session() or the member's role has changed.
  Handover(uv_loop_t* loop, member::Membership& membership, const control::Topology& topology,
           const control::Workers& workers, base::Duration election_timeout,
           std::function<void()> publish_plan);
  ~Handover();
  Handover(const Handover&) = delete;
  Handover& operator=(const Handover&) = delete;

  /// Returns the session that the workers may use, or 0.
  cluster::SessionId session() const;
  /// Returns true if this process has locked the data directory.
  bool has_log() const { return member_ != nullptr && member_->parts.local_member.has_log(); }
  /// Returns false while the files in the data directory belong to another process.
  bool owns_data_dir() const { return member_ != nullptr ? has_log() : !has_given_up_; }
  /// Must be called after the topology has a new map.
  void on_map();
  /// Returns the receivers of the messages of QuiesceCalls.
  control::Forwarding::Calls calls();
  void on_member_lost(raft::MemberId member);

  /// Calls `done` when the leadership and the slots are handed over, or cannot be.
  void leave(std::function<void()> done);

  // The new process of an upgrade.
  /// Calls `done` when this process has the cluster's current map.
  void when_subscribed(std::function<void()> done);
  /// Calls `done` when this process is the member, or with the reason why it cannot be.
  void when_voting(OnVoting done);

  // The old process.
  /// Returns why no upgrade can begin now, or nullopt.
  std::optional<std::string> refusal_for_upgrade() const;
  void give_up();
  /// Undoes give_up(), as soon as the data directory is free.
  void take_back();

  /// No callback comes afterwards. The loop must keep running until the timer is closed.
  void close();

 private:
  enum class Stage : uint8_t {
    kVoting,
    kFindingVoter,  ///< giving up: the Observer connects
    kStopping,      ///< giving up
    kLastReplies,   ///< giving up: the Voter's forwards end
    kSubscribed,    ///< the log is closed
    kCatchingUp,    ///< the log is open, and the Voter waits for its session
    kLastForwards,  ///< voting: the Observer's forwards end
  };
  struct Member {
    explicit Member(HandoverParts all) : parts(std::move(all)) {}

    HandoverParts parts;
    GracefulStart graceful_start{parts};
    GracefulStop graceful_stop{parts};
    GracefulRebalance graceful_rebalance{parts};
  };

  void wake();
  void step();
  bool is_busy() const;
  bool is_giving_up() const {
    return stage_ >= Stage::kFindingVoter && stage_ <= Stage::kLastReplies;
  }
  void step_log(base::Instant now);
  /// Tells the parts of a new map, or that the session has ended with the log.
  void follow_session(base::Instant now);
  void step_rebalance(base::Instant now);
  void demote(base::Instant now);
  void open_log(base::Instant now);
  void end_log_takeover(const std::optional<std::string>& problem);
  void step_leaving(base::Instant now);

  member::Membership& membership_;
  std::unique_ptr<Member> member_;  ///< only for a proxy with a log
  Stage stage_ = Stage::kVoting;
  base::Instant deadline_{};
  base::Instant demoted_at_{};
  base::Duration disk_pause_{};
  std::optional<base::Instant> retry_at_;  ///< set while the old process fails to open its log
  std::string log_problem_;                ///< the last logged reason for that
  bool has_given_up_ = false;
  bool wants_log_ = true;
  bool has_begun_stop_ = false;  ///< leave() has begun its GracefulStop
  std::function<void()> on_left_;
  std::function<void()> on_subscribed_;
  OnVoting on_voting_;
  common::Timer timer_;
  bool is_stepping_ = false;  ///< the timer repeats
};

}  // namespace quorate::process
