// ProgressWatch: asks each Redis server of a shard for INFO in rounds, and keeps the answers in a
// ProgressTable. Every member does so: each can then show the lag, and one that becomes the
// leader can estimate a loss that happened before. A member also keeps a ProgressHistory, and
// writes it to its data_dir every few seconds, off the loop. Without that file only the bounds of a
// loss are missing, so an error is logged and has no other effect. For these bounds, a member also
// asks the servers of quorum pools, and those of any pool with a migration, once a second.
//
// A server has one connection, and at most one unanswered poll. Runs on the control loop.
#pragma once

#include <uv.h>

#include <map>
#include <string>

#include "proxy/client/async_client.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/progress_history.h"
#include "proxy/control/shards/progress_table.h"

namespace quorate::control {

class ProgressWatch {
 public:
  ProgressWatch(uv_loop_t* loop, io::ReadBuffer& buffer)
      : loop_(loop), async_client_(loop, buffer) {}

  /// Reads the history that `data_dir` has. Without this call, no history is kept.
  void keep_history_in(const std::string& data_dir);

  /// Begins a round if the last one is `interval` old. Many servers make the interval longer.
  void on_tick(const Topology& topology, base::Duration interval, base::Instant now);
  void close() { async_client_.close(); }

  const ProgressTable& table() const { return table_; }
  const ProgressHistory& history() const { return history_; }

 private:
  struct Watched {
    client::ConnectionId connection{};
    bool is_asked = false;
    base::Instant next_dial{};
    base::Instant next_poll{};
    std::string address{};  ///< `pool adopt` may give the backend another one
    cluster::Persistence persistence{};
  };

  void poll(const relay::BackendPlan& server, Watched& watched, base::Instant now);
  void write_history(base::Instant now);

  uv_loop_t* loop_;
  client::AsyncClient async_client_;
  ProgressTable table_;
  ProgressHistory history_;
  std::string history_file_;    ///< empty without a data_dir
  base::Instant next_write_{};  ///< kNever during a write
  bool has_write_failed_ = false;
  std::map<cluster::BackendSerial, Watched> watched_;
  base::Instant last_round_{};
};

}  // namespace quorate::control
