// ForgeryWatch: looks at the cluster's keys in each Redis server of a `none`, `async` or `all` pool
// once a second, repairs what forgery.h finds, and keeps the data ids (data_id.h). Only the leader
// does so, from cluster version 4 on. Runs on the control loop. Called by ShardService.
#pragma once

#include <uv.h>

#include <map>
#include <string>

#include "consensus/failover/mark_changes.h"
#include "consensus/failover/report.h"
#include "proxy/client/async_client.h"
#include "proxy/common/timer.h"
#include "proxy/config/settings.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/data_id.h"
#include "proxy/control/shards/forgery.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class ForgeryWatch {
 public:
  /// All arguments must outlive this object.
  ForgeryWatch(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
               const Topology& topology, member::Membership& membership)
      : settings_(settings),
        topology_(topology),
        membership_(membership),
        async_client_(loop, buffer),
        timer_(loop) {}

  /// Takes a step in the next turn of the loop.
  void wake();
  void close();

  /// Adds what the operator must know about forged keys and foreign data at the server.
  void add_to(failover::ServerReport& report, cluster::BackendSerial backend) const;

 private:
  struct Server {
    std::string address;
    std::string run_id;  // by the map; a new process gets its look at once
    client::ConnectionId connection{};
    base::Instant next_look{};
    ForgeryCheck check{};
    failover::MarkChanges changes{};
    bool has_data_id = false;  // by the map; the first one is written at once
    DataIdCheck id_check{};
    failover::ServerReport of_data_id{};
  };

  void step();
  void visit(const relay::BackendPlan& plan, const cluster::Backend& backend, Server& server);
  void look(const cluster::Backend& backend, Server& server, bool asks_for_claim);
  void on_look(const cluster::Backend& backend, Server& server, const OwnKeys& seen,
               bool asks_for_claim);
  void keep_data_id(const cluster::Backend& backend, Server& server, const OwnKeys& seen);
  void note_data_id(const cluster::Backend& backend, const OwnKeys& seen, uint64_t id,
                    std::string_view reply);
  void count_repair(const cluster::Backend& backend, Server& server);
  void repair(const cluster::Backend& backend, Server& server, const OwnKeys& seen);
  void on_repair(const cluster::Backend& backend, Server& server, const OwnKeys& seen,
                 std::string_view reply);
  redis::CommandNames names_for(const cluster::Backend& backend) const;
  void note_unmarked();
  void rest(Server& server);

  const config::Settings& settings_;
  const Topology& topology_;
  member::Membership& membership_;
  client::AsyncClient async_client_;
  common::Timer timer_;
  std::map<cluster::BackendSerial, Server> servers_;
  std::map<cluster::BackendSerial, cluster::NoteUnmarked::Server> unmarked_;  // not yet proposed
  std::map<cluster::BackendSerial, cluster::NoteUnmarked::DataId> data_ids_;  // likewise
  bool is_noting_ = false;
};

}  // namespace quorate::control
