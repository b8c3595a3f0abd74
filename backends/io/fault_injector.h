// FaultInjector: knows the open connections to backends of one loop, and gives each the fault that
// a drill injects for its server.
//
// Dialer::dial_backend() finds the FaultInjector through the loop. So no user of a connection has
// to know about drills, and none can forget them.
#pragma once

#include <uv.h>

#include <memory>
#include <string>
#include <unordered_map>

#include "backends/io/stream.h"
#include "backends/link/fault_table.h"

namespace quorate::io {

class FaultInjector {
 public:
  /// Takes the loop's `data`. `carries_clients` is true for a worker's loop. The FaultInjector must
  /// outlive the loop's open streams.
  FaultInjector(uv_loop_t* loop, bool carries_clients) : carries_clients_(carries_clients) {
    loop->data = this;
  }
  FaultInjector(const FaultInjector&) = delete;
  FaultInjector& operator=(const FaultInjector&) = delete;

  /// Returns nullptr if the loop has no FaultInjector.
  static FaultInjector* of(const uv_loop_t* loop) {
    return static_cast<FaultInjector*>(loop->data);
  }

  const link::FaultTable& table() const { return *table_; }
  /// Applies the table to all open connections, and to the later ones.
  void set_table(std::shared_ptr<const link::FaultTable> table) {
    table_ = std::move(table);
    for (const auto& [stream, address] : streams_) stream->inject(fault_at(address));
  }
  link::InjectedFault fault_at(const std::string& address) const {
    return table_->on_connection(address, carries_clients_);
  }

  /// Watches a connected stream until it is closed.
  void add(Stream& stream, const std::string& address) {
    streams_.emplace(&stream, address);
    stream.is_watched_ = true;
    stream.inject(fault_at(address));
  }
  void forget(Stream& stream) { streams_.erase(&stream); }

 private:
  const bool carries_clients_;
  std::shared_ptr<const link::FaultTable> table_ = std::make_shared<const link::FaultTable>();
  std::unordered_map<Stream*, std::string> streams_;
};

}  // namespace quorate::io
