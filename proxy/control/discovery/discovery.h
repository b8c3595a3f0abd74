// Discovery: learns a pool's servers from the servers themselves: the nodes and slots of a Redis
// Cluster, or the primary and replicas that sentinels monitor. Pure;
// proxy/control/discovery/io/discoverer.h does the I/O.
//
//   begin_round() --> servers to query --> on_answer() for each --> found(), after a change
//
// A round starts once per interval, and soon after a hint (a redirect, or a backend that is down).
// A round queries all servers, because any one server may be cut off or out of date. An answer with
// a higher epoch than the known epoch wins at once. Among answers of one epoch, the most frequent
// wins at the end of the round. A lower epoch wins only after several rounds without a better
// answer, which means that the cluster was rebuilt. A node that has joined another cluster is
// ignored as long as a node of this cluster answers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/control/plan/found_servers.h"

namespace quorate::control {

/// The answer of one queried server.
struct DiscoveryAnswer {
  std::string problem;   ///< why the answer is unusable, or empty
  bool certain = false;  ///< true if the server's cluster is healthy; other answers are a fallback
  uint64_t epoch = 0;
  FoundServers found;
  /// Node ids of a Redis Cluster. Two answers without a common id come from different clusters.
  std::set<std::string, std::less<>> ids;
};

/// Parses the replies to CLUSTER INFO, SLOTS and NODES from the node at `asked`. `nodes` only adds
/// the primaries without slots, and may be an error reply.
DiscoveryAnswer read_cluster(const ServerAddress& asked, std::string_view info,
                             std::string_view slots, std::string_view nodes);
/// Parses the replies to SENTINEL GET-MASTER-ADDR-BY-NAME, MASTER and REPLICAS.
DiscoveryAnswer read_sentinel(std::string_view where, std::string_view primary,
                              std::string_view replicas);

class Discovery {
 public:
  struct Options {
    std::vector<ServerAddress> seeds;
    bool asks_found = false;  ///< true if discovered servers are queried besides the seeds
    base::Duration interval{};
  };
  explicit Discovery(Options options) : options_(std::move(options)) {}
  void set_interval(base::Duration interval) { options_.interval = interval; }

  /// Returns when begin_round() is due, or kNever during a round.
  base::Instant next_round() const { return asked_.empty() ? next_round_ : base::kNever; }
  /// Returns the servers to query. The caller must call on_answer() once for each server.
  std::vector<ServerAddress> begin_round(base::Instant now);
  /// Returns true if found() has changed.
  bool on_answer(const ServerAddress& asked, DiscoveryAnswer answer);
  /// Makes the next round due early, because the servers may have changed.
  void hint(base::Instant now);

  const std::optional<FoundServers>& found() const { return found_; }
  /// Returns why the last round failed, or nullopt.
  const std::optional<std::string>& problem() const { return problem_; }

 private:
  bool adopt(const DiscoveryAnswer& answer);
  bool is_of_other_cluster(const DiscoveryAnswer& answer) const;
  bool end_round();

  Options options_;
  std::optional<FoundServers> found_;
  uint64_t epoch_ = 0;
  bool certain_ = false;
  base::Instant began_{};
  base::Instant next_round_{};
  std::map<ServerAddress, std::optional<DiscoveryAnswer>> asked_;
  std::set<std::string, std::less<>> ids_;  // node ids of the adopted answer
  uint32_t older_rounds_ = 0;
  base::Duration spacing_{};  // pause between rounds that hints start
  std::optional<std::string> problem_;
};

}  // namespace quorate::control
