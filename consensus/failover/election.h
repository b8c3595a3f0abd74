// Election: one search for the primary of a shard. It knows which polls are recent enough to count,
// and what the search waits for. Promotion begins it, and hands it to the state that searches.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

inline constexpr const char* kMayHaveNewestData =
    "does not answer, and may have the newest data of its shard";

class Election {
 public:
  /// Begins the search, or begins it again with new polls.
  void begin(ShardServers& servers) {
    began_ = servers.tick();
    began_at_ = servers.now();
    backends_ = servers.backends();
    given_up_ = servers.shard().given_up.size();
  }

  /// Only later polls count. Returns 0 if no search runs.
  LogicalTime began() const { return began_; }
  /// Returns true if an operator has added or given up a server since then: it may answer now. The
  /// same holds if a server has restarted: it may have swapped its address with another one.
  bool is_outdated(const ShardServers& servers) const;
  /// Returns true while the search waits for servers that are merely slow.
  bool has_time(const ShardServers& servers) const;
  /// Returns false while a server may still show better data than those that have answered.
  bool has_seen_all(ShardServers& servers) const;

  /// Returns true if no earlier choice of an unclean election can have got the next view. Otherwise
  /// it proposes to skip that view, because two servers with different data must not show the same.
  bool reserve_view(ShardServers& servers, const cluster::ShardServer& choice);

  /// Tells the operator why the shard has no primary. `words` continue the server's name.
  void block(cluster::BackendSerial backend, std::string words) {
    refusals_.try_emplace(backend, std::move(words));
  }
  /// The same for a server that does not answer. `quorate pool recover` can then give it up.
  void wait_for(const ShardServers& servers, cluster::BackendSerial backend, std::string words);
  /// Waits for each server of the shard that does not answer, so that one `quorate pool recover`
  /// gives them all up.
  void wait_for_all(const ShardServers& servers);
  std::optional<std::string> refusal_of(cluster::BackendSerial backend) const;
  void forget_refusals() { refusals_.clear(); }

 private:
  LogicalTime began_ = 0;
  base::Instant began_at_{};
  std::vector<cluster::BackendSerial> backends_;
  size_t given_up_ = 0;
  cluster::ShardServer choice_;
  uint32_t used_view_ = 0;  // by an earlier choice
  std::map<cluster::BackendSerial, std::string> refusals_;
};

/// Returns true if an operator has told the election not to wait for the server.
bool is_given_up(const cluster::Shard& shard, cluster::BackendSerial backend);

}  // namespace quorate::failover
