// Copier: a model that carries out the tasks of a runner, one request at a time. A request reaches
// its server while everything else goes on, also after the copier has ended.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/persistence/save_barrier.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/migration/migration_routes.h"
#include "tests/simulation/migration/site.h"

namespace quorate::migration_simulation {

class Copier {
 public:
  /// `version` is the map of the attempt. No request arrives before `stalled_until`, which must
  /// outlive the copier.
  Copier(Site& site, const Version& version, const control::MigrationRoutes& routes,
         const Instant& stalled_until);

  void start(control::CopierTask task, std::function<void(const control::CopierResult&)> on_result);
  /// Sends no further request, and gives no result.
  void end();
  const control::CopierCounts& counts() const { return counts_; }

 private:
  enum class Command : uint8_t {
    kConnect,
    kListCopiers,
    kKillCopiers,
    kListProxies,  ///< and kills them, unless the task only waits
    kKillProxies,
    kTrack,
    kTakeChanges,
    kRaiseFence,
    kWriteEpoch,
    kInfo,
    kSave,
    kPrimaryOffset,
    kReplicaOffset,
    kPing,
    kFindOrphan,
    kRead,
    kWrite,
    kWriteIfMissing,
  };
  struct Request {
    Command command{};
    size_t server = 0;
    size_t key = 0;
    Value value = 0;
  };
  struct Route {
    size_t key = 0;
    size_t owner = 0;  ///< nodes
    size_t copy = 0;
  };

  void plan_servers(Command command, bool with_primaries, bool with_replicas);
  void plan_keys();
  void plan_copy(size_t key, size_t server);
  void send_next(Duration delay = {});
  void arrive();
  /// Returns the time before the next request.
  Duration execute(const Request& request, Connection& connection);
  Duration execute_save(const Request& request, Process& process);
  void execute_on_key(const Request& request, Process& process);
  /// The source is about to delete its copy.
  void check_cleanup(size_t key, const Process& target);
  Duration poll_again(const Request& request, std::string why);
  void finish(control::CopierResult::End end, std::string text);
  const Route& route_of(size_t key) const;

  Site& site_;
  const Version& version_;
  const control::MigrationRoutes routes_;
  const Instant& stalled_until_;
  std::vector<Route> migrating_;
  std::string fence_name_;

  uint64_t epoch_ = 0;                // in the name
  std::map<size_t, size_t> servers_;  // by node
  std::vector<size_t> replicas_;
  std::array<Connection*, kServers> connections_{};
  std::vector<uint64_t> listed_;
  cluster::ShardServer saver_;
  std::optional<redis::SaveBarrier> barrier_;

  control::CopierTask task_;
  Instant deadline_{};
  std::optional<control::ProxyWait> proxy_wait_;
  std::deque<Request> requests_;
  control::CopierResult result_;
  std::function<void(const control::CopierResult&)> on_result_;
  control::CopierCounts counts_;
  bool has_ended_ = false;
};

}  // namespace quorate::migration_simulation
