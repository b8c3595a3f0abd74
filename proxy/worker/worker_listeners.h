// WorkerListeners: one worker's handles for the listening sockets of the pools.
//
// Runs on the worker's loop. The sockets belong to ListeningSockets; the handles own copies of
// their descriptors.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backends/io/stream.h"
#include "backends/io/tls_acceptor.h"
#include "backends/tls/choice.h"
#include "consensus/cluster/topology.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/worker/accept_queues.h"

namespace quorate::worker {

/// Returns true for an IP address in the pool's proxy_protocol_from. Unset if that list is empty.
using IsLoadBalancer = std::function<bool(const std::string& ip)>;

/// Tells a worker to accept the clients of a pool on one address.
struct ListenerConfig {
  std::string key;      ///< ListenSpec::key
  std::string address;  ///< for CLIENT LIST
  cluster::PoolId pool{};
  bool is_tcp = true;
  int backlog = 0;
  tls::Choice tls{};
  io::HandshakeLimits handshakes{};
  IsLoadBalancer is_load_balancer{};
  bool is_sentinel_port = false;
  std::vector<int> descriptors{};  ///< only in the first config for a key; the worker owns them
  /// With `descriptors`, if the workers share the socket. Each worker then has one descriptor.
  std::shared_ptr<AcceptQueues> queues{};
};

class WorkerListeners;

struct ListenHandle {
  union {
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  };
  WorkerListeners* owner;
  ListenerConfig config;       ///< the newest; its `descriptors` and `queues` are not used
  const std::string* address;  ///< lives as long as a session points to it
  std::shared_ptr<AcceptQueues> queues;
  uv_async_t* on_queued = nullptr;  ///< only with `queues`; freed by its close callback
};

class WorkerListeners {
 public:
  using OnConnection = std::function<void(io::Stream&, const ListenHandle&)>;

  /// The streams of new connections get `reader` and `buffer`.
  WorkerListeners(uv_loop_t* loop, uint32_t worker, io::Stream::Listener& reader,
                  io::ReadBuffer& buffer, relay::Clients& clients, OnConnection on_connection);

  /// Listens on exactly the addresses of `configs`. The handle of an address that stays is kept.
  void set(const std::vector<ListenerConfig>& configs);
  /// Closes all handles. Later configs are dropped.
  void close();
  /// Returns a copy of `address` that lives as long as a session points to it.
  const std::string* keep_address(const std::string& address) {
    return &*addresses_.insert(address).first;
  }

 private:
  void open(const ListenerConfig& config, int descriptor);
  void close(ListenHandle& handle);
  io::Stream* new_stream(const ListenHandle& handle);
  void accept(ListenHandle& handle);
  /// Serves the connections that other workers have accepted for this one.
  void take_queued(ListenHandle& handle);
  void forget_unused_addresses();

  uv_loop_t* loop_;
  const uint32_t worker_;
  io::Stream::Listener& reader_;
  io::ReadBuffer& buffer_;
  relay::Clients& clients_;
  const OnConnection on_connection_;
  std::vector<ListenHandle*> handles_;  // freed by their close callbacks
  std::set<std::string> addresses_;
  bool is_closed_ = false;
};

}  // namespace quorate::worker
