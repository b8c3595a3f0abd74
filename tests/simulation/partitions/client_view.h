// ClientView: what the clients of each proxy would see now. The workers are not simulated: the
// maps, the links and the servers decide whether a proxy serves every key. ../shards and
// ../replicate simulate the workers' protocols.
#pragma once

#include <memory>

#include "tests/simulation/partitions/proxy.h"

namespace quorate::partition_simulation {

class ClientView {
 public:
  static std::unique_ptr<ClientView> of(const Network& network);
  virtual ~ClientView() = default;

  virtual bool serves(const Proxy& proxy) const = 0;
  /// Returns true if the proxy has the links to servers that it needs to serve.
  virtual bool reaches_enough_servers(const Proxy& proxy) const = 0;
  /// Returns true if all servers run, and the newest map counts each as a copy.
  virtual bool has_all_copies() const = 0;
  /// Returns true if the newest map lets a server answer that lacks the original keys.
  virtual bool has_lost_keys() const = 0;
};

}  // namespace quorate::partition_simulation
