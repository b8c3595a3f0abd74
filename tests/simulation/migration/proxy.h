// Proxy: a model of one worker with its clients. It routes by the map that it has, names each
// connection and then reads the fence, holds commands during a pause, and renames each connection
// behind its last command.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "tests/simulation/migration/site.h"

namespace quorate::migration_simulation {

class Proxy {
 public:
  enum class Command : uint8_t { kName, kReadFence, kGet, kGetAtReplica, kSet, kDelete, kFlush };

  Proxy(Site& site, size_t number);

  void on_commit(const Version& version);
  void dispatch(Command command, size_t key);

  /// The proxy gets no map.
  void cut_off(Instant end);
  /// It gets no map, and what it has sent does not arrive.
  void freeze(Instant end);
  void reset_connections();

 private:
  struct Request {
    Command command{};
    size_t key = 0;
    uint64_t epoch = 0;  ///< the fence that the proxy knew
  };
  struct Link {
    Connection* connection = nullptr;
    std::vector<Request> requests{};  ///< on their way, or waiting for the handshake
  };

  void adopt(const Version& version);
  void send(size_t server, Command command, size_t key = 0);
  void arrive(size_t server);
  void execute(const Request& request, Connection& connection);

  Site& site_;
  Scheduler& scheduler_;
  const std::string name_;
  const std::string fence_name_;
  const Version* version_;
  std::array<Link, kServers> links_{};
  std::vector<Request> held_;
  Instant cut_off_until_{};
  Instant frozen_until_{};
};

}  // namespace quorate::migration_simulation
