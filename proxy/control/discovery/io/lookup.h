// Asks the system's resolver for all addresses of a name. The addresses of a result are sorted, and
// have no duplicates.
#pragma once

#include <uv.h>

#include <cstddef>
#include <functional>
#include <set>
#include <string>

#include "proxy/control/discovery/name_history.h"

namespace quorate::control {

/// Returns the IPv4 addresses, or the IPv6 addresses if there is no other: a server with both must
/// not count twice.
Lookup in_one_family(const Lookup& lookup);

/// Returns in_one_family(). Blocks until the resolver answers.
Lookup look_up(const std::string& name);

/// Runs lookups on libuv's thread pool.
class Lookups {
 public:
  /// `is_unknown_name` says that DNS has answered, and that the name has no address.
  using Done = std::function<void(const Lookup& lookup, bool is_unknown_name)>;

  explicit Lookups(uv_loop_t* loop) : loop_(loop) {}

  /// Calls `done` once, unless close() comes first. That may happen within this call.
  void begin(const std::string& name, Done done);
  size_t running() const { return queries_.size(); }
  /// The loop must keep running until the lookups have ended.
  void close();

 private:
  struct Query;

  static void on_resolved(uv_getaddrinfo_t* request, int status, addrinfo* found);

  uv_loop_t* loop_;
  std::set<Query*> queries_;  ///< each is freed by its callback
};

}  // namespace quorate::control
