// ProgressWatch: asks each Redis server of a shard for INFO in rounds, and keeps the answers in a
// ProgressBook. Every proxy does so: each can then show the lag, and a member that becomes the
// leader can estimate a loss that happened before.
//
// A server has one connection, and at most one unanswered look. Runs on the control loop.
#pragma once

#include <uv.h>

#include <map>

#include "proxy/client/visitor.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/progress_book.h"

namespace quorate::control {

class ProgressWatch {
 public:
  ProgressWatch(uv_loop_t* loop, io::ReadBuffer& buffer) : visitor_(loop, buffer) {}

  /// Begins a round if the last one is `interval` old. Many servers make the interval longer.
  void on_tick(const Topology& topology, base::Duration interval, base::Instant now);
  void close() { visitor_.close(); }

  const ProgressBook& book() const { return book_; }

 private:
  struct Watched {
    client::VisitId visit{};
    bool is_asked = false;
    base::Instant next_dial{};
    std::string address{};  ///< `pool adopt` may give the backend another one
  };

  void look(const relay::BackendPlan& server, Watched& watched, base::Instant now);

  client::Visitor visitor_;
  ProgressBook book_;
  std::map<cluster::BackendSerial, Watched> watched_;
  base::Instant last_round_{};
};

}  // namespace quorate::control
