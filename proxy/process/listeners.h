// Listeners: connects the listening addresses of the pools with their sockets and with the workers.
//
// A change has two steps, so that it happens whole or not at all: prepare() opens the new sockets
// and may fail; commit() closes the old ones. A socket whose address stays is never closed, even if
// the address moves to another pool.
//
// Runs on the control loop. Called by Process and its components.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/common/listening_sockets.h"
#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/worker/worker_listeners.h"

namespace quorate::process {

/// Returns the request for a socket. `owner` tells apart the sockets that ask for any free port.
common::ListenSpec listen_spec(const config::Address& address, std::string_view owner);

/// Returns the request for the socket of the admin port.
common::ListenSpec admin_spec(const config::AdminSettings& admin);

/// Returns the addresses of the TCP sockets that `settings` needs besides `known`, or an error text
/// for the operator. Blocks until the resolver answers, so the control loop must not call it.
base::Result<common::ResolvedHosts, std::string> resolve_new_sockets(
    const config::Settings& settings, const std::vector<common::ListeningSockets::Entry>& known);

class Listeners {
 public:
  struct Bound {
    std::string pool;
    std::string key;
    std::string text;  ///< the address with the port that was actually bound
    const common::ListeningSocket* socket;
    int backlog;
    uint32_t mode;
    tls::Choice tls;
    io::HandshakeLimits handshakes{};
    worker::IsLoadBalancer is_load_balancer{};
    bool is_sentinel_port = false;
    /// By worker, of a new socket, until take_orders().
    std::vector<std::vector<common::Descriptor>> copies{};
    std::shared_ptr<worker::AcceptQueues> queues{};  ///< with `copies`, if workers share a socket
  };

  explicit Listeners(common::ListeningSockets& sockets) : sockets_(sockets) {}

  /// Returns an error text for the operator, or nullopt. commit() or abandon() must follow in
  /// both cases. With `is_trial`, no client can connect to the new sockets, and abandon() follows.
  std::optional<std::string> prepare(const config::Settings& settings, uint32_t workers,
                                     bool is_trial);
  void commit();
  void abandon();
  /// Closes this class's descriptors. A socket is gone when the workers have closed theirs too.
  void close_all();
  /// Until release(), the workers get no orders, and no socket begins to listen: the kernel would
  /// give it a share of the connections that the old process of an upgrade still serves.
  void hold_back() { is_held_back_ = true; }
  void release();

  /// Returns all addresses for one worker, with the descriptors that the worker does not have yet.
  std::vector<worker::ListenerConfig> take_orders(const relay::ServingPlan& plan, uint32_t worker);
  const std::vector<Bound>& bound() const { return bound_; }

 private:
  std::optional<std::string> open(const config::PoolSettings& pool, const config::Address& address,
                                  const common::ListenSpec& spec, uint32_t workers, bool is_trial);
  static void configure(const Bound& bound);
  /// Empties `list`, and closes the sockets that `kept` does not have.
  void close(std::vector<Bound>& list, const std::vector<Bound>& kept);

  common::ListeningSockets& sockets_;
  std::vector<Bound> bound_;
  std::vector<Bound> next_;  // between prepare() and commit()
  bool is_held_back_ = false;
};

}  // namespace quorate::process
