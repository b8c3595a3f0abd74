// CacheFailoverDriver: carries out what CacheFailover decides, while this member leads the
// group. Each server has one connection, which ends at its first failure. Before each command, the
// same connection shows whose data the server has. A `none` pool leaves no mark, so a server that
// would join is also compared with all other backends, on a thread.
//
// Runs on the control loop. ShardService calls step() ten times a second.
#pragma once

#include <uv.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/client/async_client.h"
#include "proxy/control/io/job.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/cache_failover.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class CacheFailoverDriver {
 public:
  /// `topology` must outlive this object.
  CacheFailoverDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const Topology& topology)
      : async_client_(loop, buffer), topology_(topology) {}

  void step(member::Membership& membership);
  /// Returns why the server can be neither primary nor replica. Only the group's leader knows that.
  failover::ServerReport report_of(cluster::BackendSerial server) const;
  void close();

 private:
  struct Line {
    client::ConnectionId connection{};
    /// A server with a password accepts the login in only one protocol.
    memcached::CommandSet command_set = memcached::CommandSet::kText;
    bool is_greeted = false;
    bool has_command = false;
    std::string address{};               ///< `pool adopt` may give the backend another one
    std::optional<std::string> alias{};  ///< why the server must not join
    base::Instant compared_until{};      ///< `alias` is valid until then
  };
  /// A command that waits until its server has been compared with the others.
  struct Join {
    CacheCommand command;
    client::ConnectionId connection;
    std::shared_ptr<const relay::ServingPlan> plan;
    const relay::BackendPlan* server;  ///< of `plan`
  };

  void give(const CacheCommand& command);
  /// Sends the command, unless `data` shows a foreign server.
  void send(CacheCommand command, const CacheData& data);
  /// Gives the commands whose comparison has ended, and starts the next one.
  void compare_servers();
  void dial(const relay::BackendPlan& server, Line& line);
  void fail(cluster::BackendSerial server, const std::string& why);
  void end_command(cluster::BackendSerial server, const CacheResult& result);

  client::AsyncClient async_client_;
  const Topology& topology_;
  member::Membership* membership_ = nullptr;
  std::optional<CacheFailover> failover_;  ///< only while this member leads
  std::map<cluster::BackendSerial, Line> lines_;
  std::vector<Join> waiting_;
  std::vector<Join> compared_;                       ///< by job_
  std::vector<std::optional<std::string>> aliases_;  ///< its result, parallel to compared_
  Job job_{std::chrono::seconds(10)};                ///< declared last, so that it ends first
};

}  // namespace quorate::control
