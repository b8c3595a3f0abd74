// Failover: decides which server has which role in the shards of Redis pools. It runs on the
// group's leader, and turns the map, the servers' states and the time into polls, commands and
// SetShard.
//
// Everything that must outlive a leader is in the map or on the servers, so a new leader begins
// with a new Failover. This class does no I/O and is not thread-safe.
//
// The caller calls step() after each new map, after each answer, and at Output::wake. It answers
// each request and each proposal exactly once, in bounded time; answers with an unknown ticket are
// ignored. A server has at most one request at a time, and a shard at most one proposal.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/failover/report.h"
#include "consensus/failover/server_command.h"
#include "consensus/failover/server_state.h"

namespace quorate::failover {

class ShardController;

/// Names one request or proposal.
struct Ticket {
  uint64_t shard = 0;
  uint64_t serial = 0;

  auto operator<=>(const Ticket&) const = default;
};

/// A poll of one server, or a command to it. The answer should come within about a second.
struct ServerRequest {
  Ticket ticket;
  cluster::PoolSerial pool{};
  cluster::BackendSerial backend{};  ///< may have left the map; the server is then released
  std::string address;
  std::variant<Poll, ServerCommand> what;
};

struct ShardProposal {
  Ticket ticket;
  cluster::SetShard change;
};

class Failover {
 public:
  struct Output {
    std::vector<ServerRequest> requests;
    std::vector<ShardProposal> proposals;
    std::vector<cluster::BackendSerial>
        finished;  ///< servers whose connection is not needed any more
    base::Instant wake = base::kNever;
  };

  /// `draw` returns a password that nobody can guess.
  explicit Failover(std::function<cluster::Nonce()> draw);
  ~Failover();

  Output step(const cluster::ClusterMap& map, base::Instant now);
  /// Names the servers that have answered the last health check of another voter, each with those
  /// voters. If the leader misses such a server, the fault may be the leader's own link.
  void set_answering_others(cluster::MembersByBackend servers) {
    answering_others_ = std::move(servers);
  }

  /// Tells that an open poll uses a new connection, which already has its name at the server
  /// (server_command.h).
  void on_connected(Ticket ticket);
  /// Answers a poll.
  void on_poll_reply(Ticket ticket, ServerState server_state, base::Instant now);
  /// Answers a poll. `why` is for the operator, as "connection refused".
  void on_poll_failed(Ticket ticket, Miss miss, std::string_view why, base::Instant now);
  /// Answers a command. `error` is the server's first error reply, for kRefused.
  void on_command_end(Ticket ticket, CommandEnd end, std::string_view error, base::Instant now);
  /// Answers a proposal. `is_applied` is true only if this very proposal has changed the map.
  void on_proposal_end(Ticket ticket, bool is_applied, base::Instant now);

  /// Returns an empty report for a backend that is not a Redis server of a shard.
  ServerReport report_of(const cluster::ClusterMap& map, cluster::BackendSerial backend) const;

 private:
  void match_shards(const cluster::ClusterMap& map, Output& output);
  ShardController* find(Ticket ticket) const;

  std::function<cluster::Nonce()> draw_;
  cluster::MembersByBackend answering_others_;
  std::map<std::pair<cluster::PoolSerial, std::string>, uint64_t> numbers_;
  std::map<uint64_t, std::unique_ptr<ShardController>> controllers_;  ///< by Ticket::shard
  uint64_t next_number_ = 1;
  size_t servers_ = 0;       ///< the primaries and replicas of all shards
  raft::Index matched_ = 0;  ///< the index of the map whose shards have controllers
};

}  // namespace quorate::failover
