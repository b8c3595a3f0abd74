// BlockingFaults: injects a drill's fault on one blocking connection to a server. Such connections
// run on threads without a loop, so they all read one FaultTable of the process.
//
// Each step returns the connection's problem, or nullopt if the step may go on. A step may
// sleep, at most for the timeout.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "backends/link/fault_table.h"
#include "consensus/base/error.h"
#include "consensus/base/random.h"

namespace quorate::client {

class BlockingFaults {
 public:
  /// Any thread may call it.
  static void set_table(std::shared_ptr<const link::FaultTable> table);

  /// `address` is a link::fault_address().
  BlockingFaults(std::string address, base::Duration timeout);

  std::optional<base::Error> before_connect() const;
  std::optional<base::Error> before_send();
  std::optional<base::Error> before_receive();

 private:
  link::InjectedFault current() const;
  /// Waits while the server is frozen, or for `delay` while it is slow.
  std::optional<base::Error> wait(base::Duration delay) const;

  const std::string address_;
  const base::Duration timeout_;
  base::Random random_;
  bool has_asked_ = false;  // a request was sent since the last delay
};

}  // namespace quorate::client
