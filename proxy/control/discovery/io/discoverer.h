// Discoverer: does the I/O for Discovery in each pool with discovery. Queries the Redis
// Cluster nodes or the sentinels over its own persistent connections, on the control loop. A
// timeout or a bad reply is passed to Discovery as an answer with a problem.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "consensus/base/byte_chain.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery/discovery.h"

namespace quorate::control {

class Discoverer : public io::Stream::Listener {
 public:
  /// Called when the discovered servers of `pool` have changed.
  using OnFound = std::function<void(const std::string& pool)>;

  Discoverer(uv_loop_t* loop, io::ReadBuffer& buffer, OnFound on_found);
  ~Discoverer() override;

  /// Starts discovery for new pools. A known pool takes the new settings but keeps its seeds.
  void set_pools(const config::Settings& settings);
  /// Starts the next round early, because the pool's servers may have changed.
  void hint(const std::string& pool);
  /// Returns nullptr if the pool has no discovery or no result yet.
  const FoundServers* found(const std::string& pool) const;
  /// Returns why the last round of the pool has failed, or "".
  std::string problem(const std::string& pool) const;
  /// Returns the discovered servers by pool name.
  std::map<std::string, FoundServers> all_found() const;
  /// The loop must keep running until the handles are closed.
  void close();

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream&, size_t) override {}

 private:
  struct Pool;
  struct NodeClient;

  void begin_round(Pool& pool);
  void close(Pool& pool);
  void schedule(Pool& pool);
  void ask(Pool& pool, const ServerAddress& address);
  void on_dialed(NodeClient& node_client, uint64_t round, io::Stream* stream,
                 const std::string& why);
  void send_questions(NodeClient& node_client);
  bool send(NodeClient& node_client);
  void take(NodeClient& node_client, std::string reply);
  void finish(NodeClient& node_client, DiscoveryAnswer answer);
  void fail(NodeClient& node_client, std::string problem);
  void drop(NodeClient& node_client);
  void forget_unasked(Pool& pool, const std::vector<ServerAddress>& asked);
  static void free_node_client(NodeClient* node_client);

  uv_loop_t* loop_;
  io::Dialer dialer_;
  base::ChunkPool chunks_;
  OnFound on_found_;
  std::map<std::string, std::unique_ptr<Pool>> pools_;
  std::map<uint64_t, NodeClient*> node_clients_;  // by number, so that a late dial finds nothing
  uint64_t next_node_client_ = 0;
};

}  // namespace quorate::control
