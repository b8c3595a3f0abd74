// ServerRequests: takes the polls and commands of Failover to Redis servers, and logs the commands.
//
// Each server has one connection. Only a poll opens it. A command is sent on the connection of the
// last poll, under the WATCH of that poll, or not at all. So a command reaches only the process
// that was seen, and only while the view is the one that was seen.
//
// The first poll on a connection also tries the commands that a shard needs (requirements.h), and
// so do later ones while the server refuses any. It then kills the earlier connections of leaders
// (server_command.h).
//
// Each request is answered once, within kTimeout, unless its server is forgotten first. Runs on the
// control loop. Called by FailoverDriver.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "backends/redis/connection_names.h"
#include "backends/redis/shard_command.h"
#include "consensus/base/error.h"
#include "consensus/failover/failover.h"
#include "proxy/client/async_client.h"
#include "proxy/config/settings.h"

namespace quorate::control {

class ServerRequests {
 public:
  /// `on_answer` is called after `failover` has got an answer, possibly within run(). `settings`
  /// and `failover` must outlive this object.
  ServerRequests(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                 const std::unique_ptr<failover::Failover>& failover,
                 std::function<void()> on_answer);

  /// REQUIRES: `failover` stays the same until the answer, or until begin_term().
  void run(const failover::ServerRequest& request, const cluster::ClusterMap& map);
  void retry_postponed(const cluster::ClusterMap& map);
  /// Closes the connection to the server.
  void forget(cluster::BackendSerial backend);
  /// Closes all connections. `term` is the Raft term in which this member leads, or 0.
  void begin_term(uint64_t term);
  void close();

 private:
  struct Server {
    std::string pool;
    std::string address;
    relay::BackendPlan plan;
    redis::CommandNames names;
    client::ConnectionId connection{};
    failover::Capabilities capabilities;
    std::string announced_host;  ///< at the last poll
    bool is_linked = false;      ///< likewise
    base::Instant tried_at{};
    base::Instant next_trial{};
    bool is_named = false;
    bool is_fenced = false;       ///< the earlier connections of leaders are killed
    bool is_watched = false;      ///< the WATCH of the last poll still stands
    bool is_asked = false;        ///< `request` has no answer yet
    bool is_postponed = false;    ///< `request` waits until this proxy may connect
    bool refuses_marker = false;  ///< so the next FailoverTo publishes none
    failover::ServerRequest request;
    std::string last_failure;  ///< of a command; a repetition is not logged
  };

  /// Returns false if this proxy may not connect to the server (cluster/pool_access.h).
  bool find_server(Server& server, const failover::ServerRequest& request,
                   const cluster::ClusterMap& map);
  void try_commands(Server& server, const failover::Poll& poll);
  /// Goes on with the poll, also if the server lacks a right for this step. The trial reports that.
  void kill_earlier_connections(Server& server, const failover::Poll& poll);
  void poll(Server& server, const failover::Poll& poll);
  void prompt(const Server& server);
  void command(Server& server, const failover::ServerCommand& command,
               const cluster::ClusterMap& map);
  void on_failure(Server& server, const base::Error& why);
  void end_command(Server& server, const redis::CommandResult& result);
  /// Returns the ticket of the server's request, which is over.
  failover::Ticket end_request(Server& server);

  const config::Settings& settings_;
  const std::unique_ptr<failover::Failover>& failover_;
  std::function<void()> on_answer_;
  client::AsyncClient async_client_;
  redis::LeaderTerm leader_;
  std::map<cluster::BackendSerial, Server> servers_;
};

}  // namespace quorate::control
