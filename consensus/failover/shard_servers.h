// ShardServers: all that the leader sends to the servers of one shard, or proposes about them. It
// keeps the last polled state of each server, paces the polls, and lets one proposal be open at a
// time. It decides nothing about their roles; the parts of ShardController do, through it.
//
// The fence. A command that can destroy data or promote a server needs clear(), which holds if
//   - the poll has shown a view that is not above the map's, or
//   - a proposal of this leader was applied after the poll, so its map was the newest then.
// Whoever makes a server in sync or primary afterwards must first write a higher view there. That
// write breaks the poll's WATCH, and the command does nothing.
//
// A new connection carries no command until a later proposal of this leader was applied. So it had
// its name before the next leader was elected, and that leader finds it (server_command.h).
//
// A foreign server (mark_judgment.h) gets no command at all.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <variant>

#include "consensus/failover/failover.h"

namespace quorate::failover {

/// Orders the events of one shard. Requests and proposals use their time as Ticket::serial.
using LogicalTime = uint64_t;

/// min-replicas-to-write of a server that must take no writes.
inline constexpr uint32_t kNoWriteReplicas = 99;

/// What the leader knows about one server.
struct PollStatus {
  /// The answer to the last poll. Both are empty before it, and from a command until the next poll.
  std::optional<ServerState> seen;
  std::optional<Miss> miss;
  std::string why_missed;
  LogicalTime asked = 0;  ///< of that poll
  base::Instant asked_at{};
  base::Instant answered_at{};

  std::string run_id;          ///< of the last answered poll, however old
  LogicalTime restarted = 0;   ///< when a poll first showed that process in place of another one
  uint64_t offset = 0;         ///< of the last answered poll
  cluster::Claim claim{};      ///< likewise
  uint64_t linked_offset = 0;  ///< the last offset of this process with its link up
  base::Instant moved_at{};    ///< when `offset` was first seen
  base::Instant silent_from = base::kNever;     ///< when the oldest unanswered poll began
  base::Instant switching_from = base::kNever;  ///< since when is_switching_over is seen

  std::string refusal;  ///< the error of a recent command, or empty
  size_t refused_action = 0;
  base::Instant refused_at{};
};

class ShardServers {
 public:
  ShardServers(uint64_t number, const std::function<cluster::Nonce()>& draw,
               const cluster::MembersByBackend& answering_others)
      : number_(number), draw_(draw), answering_others_(answering_others) {}

  // ---- For ShardController.

  /// Begins a step. The arguments stay valid until close().
  void open(const cluster::ClusterMap& map, const cluster::Pool& pool, const cluster::Shard& shard,
            base::Instant now, Failover::Output& output);
  /// Returns true if the primary term is another one than in the last step. All polled states are
  /// forgotten.
  bool notice_primary_term();
  /// Returns false while a proposal is open, or the map does not show it yet.
  bool may_decide() const;
  /// Sends the polls that are due, and returns the time of the next step. With many
  /// `servers_in_cluster`, a shard that has been steady for a while is polled less often.
  base::Instant close(size_t servers_in_cluster);
  /// Gives up all servers.
  void finish(Failover::Output& output) const;

  void on_connected(LogicalTime request);
  /// Returns the server that was seen, or 0 if the answer is of no use.
  cluster::BackendSerial on_poll_reply(LogicalTime request, ServerState server_state,
                                       base::Instant now);
  void on_poll_failed(LogicalTime request, Miss miss, std::string_view why, base::Instant now);
  void on_command_end(LogicalTime request, CommandEnd end, std::string_view error,
                      base::Instant now);
  void on_proposal_end(LogicalTime proposal, bool is_applied, base::Instant now);

  // ---- For the parts that decide, during a step.

  const cluster::ClusterMap& map() const { return *map_; }
  const cluster::Pool& pool() const { return *pool_; }
  const cluster::Shard& shard() const { return *shard_; }
  base::Instant now() const { return now_; }
  base::Instant primary_term_seen_at() const { return primary_term_seen_at_; }
  /// Returns a time before all later requests.
  LogicalTime tick() { return ++clock_; }
  cluster::Nonce draw_password() const { return draw_(); }

  /// The servers of the shard in the map, without removed ones.
  const std::vector<cluster::BackendSerial>& backends() const { return backends_; }
  /// Returns kRemoved also for a backend that the map has forgotten. While the pool is becoming
  /// `none`, each server that is up drains, except for the primary.
  cluster::BackendState state_of(cluster::BackendSerial backend) const;
  const PollStatus& poll_status(cluster::BackendSerial backend) const;
  /// Returns the last claim of the process that `shard` names. Another one may have an old claim
  /// from its file.
  cluster::Claim claim_of_primary(const cluster::Shard& shard) const;
  /// See Failover::set_answering_others().
  bool answers_others(cluster::BackendSerial backend) const {
    return answering_others_.contains(backend);
  }
  /// Returns true if one voter other than the leader gets answers from both servers.
  bool answer_same_voter(cluster::BackendSerial one, cluster::BackendSerial other) const;
  /// Returns the server's state if its poll began after `after`, else nullptr.
  const ServerState* seen(cluster::BackendSerial backend, LogicalTime after = 0) const;
  /// Returns the primary's state if it shows the process of the map, able to take writes.
  const ServerState* sound_primary(LogicalTime after = 0) const;

  /// Asks for the next poll at most `pause` after the last one.
  void hurry(cluster::BackendSerial backend, base::Duration pause = {});
  /// Makes the next poll of the server prompt it (Poll::prompts).
  void prompt(cluster::BackendSerial backend);
  /// Returns false while a request is open. Otherwise asks for a poll with this Poll::fence.
  bool list_clients(cluster::BackendSerial backend, uint32_t fence);
  /// Returns true if the fence lets a command to the server pass. Otherwise it may propose.
  bool clear(cluster::BackendSerial backend);
  /// Returns true if a proposal of this leader was applied after the poll.
  bool is_confirmed(cluster::BackendSerial backend) const;
  /// Returns the same, if the server can take a command. Otherwise it may propose.
  bool confirm_leadership(cluster::BackendSerial backend);
  /// Returns the mark that the shard's data should have in `view`.
  cluster::DataMark mark(uint32_t view, uint32_t fence) const;
  /// Returns the command's time, or 0 if the server cannot take the command now. It may propose.
  LogicalTime command(cluster::BackendSerial backend, const ServerAction& action,
                      bool promotes = false);
  /// Returns true if `command` is the last command of its kind that the server has carried out.
  bool is_done(cluster::BackendSerial backend, LogicalTime command) const;
  /// Proposes `next`, unless a proposal is open.
  void propose(cluster::Shard next);

 private:
  struct Entry {
    PollStatus poll_status;
    std::string address;
    LogicalTime connected = 0;
    LogicalTime request = 0;  // the open one
    base::Instant request_at{};
    std::optional<size_t> action;  // of the open request, if it is a command
    std::array<LogicalTime, std::variant_size_v<ServerAction>> done{};
    base::Instant poll_at{};
    bool prompts = false;
    uint32_t fence = 0;
    bool is_confirmed = false;  // a proposal of this leader was applied after the poll
    bool is_judged = false;     // a step has judged the poll's mark
  };

  void match_servers();
  /// Returns true if the map and the last polls show a primary with all its replicas in sync.
  bool is_steady() const;
  /// A server whose writes are not read back yet takes only a command that `stops_writes`.
  bool can_send(cluster::BackendSerial backend, const Entry& entry,
                bool stops_writes = false) const;
  void poll(cluster::BackendSerial backend, Entry& entry);
  std::map<cluster::BackendSerial, Entry>::iterator find_request(LogicalTime request);

  uint64_t number_;
  const std::function<cluster::Nonce()>& draw_;
  const cluster::MembersByBackend& answering_others_;
  const cluster::ClusterMap* map_ = nullptr;
  const cluster::Pool* pool_ = nullptr;
  const cluster::Shard* shard_ = nullptr;
  Failover::Output* output_ = nullptr;
  base::Instant now_{};

  LogicalTime clock_ = 0;
  std::optional<raft::Index> matched_;
  cluster::Claim judged_claim_{};  // the primary's, in the last step
  std::vector<cluster::BackendSerial> backends_;
  std::map<cluster::BackendSerial, Entry> entries_;

  uint32_t since_ = 0;
  cluster::ShardServer primary_;
  LogicalTime primary_term_seen_ = 0;
  base::Instant primary_term_seen_at_{};

  LogicalTime proposal_ = 0;     // the open one
  LogicalTime applied_ = 0;      // the last proposal that was applied
  uint32_t proposed_index_ = 0;  // the index that the last proposal expects
  uint32_t outdated_index_ = 0;  // the map is behind while the shard's index is not above this
  base::Instant rest_until_{};
  uint32_t steady_index_ = 0;        // the shard's index at the last step
  base::Instant steady_from_{};      // the last step at which the shard was not steady
  cluster::BackendSerial pinned_{};  // gets no poll, because the proposal confirms its last one
};

}  // namespace quorate::failover
