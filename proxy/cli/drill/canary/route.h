// Route: brings a request to the server that has its key, as a client library would. It never sends
// a request again that may have been executed. All methods may be called from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "proxy/cli/drill/canary/connections.h"
#include "proxy/cli/drill/canary/endpoint_url.h"
#include "proxy/cli/pool_listeners.h"

namespace quorate::canaries {

using Answer = base::Result<Replies, std::string>;

class Route {
 public:
  virtual ~Route() = default;

  /// Returns the replies, or why the request could not be sent.
  virtual Answer ask(const std::string& key, const std::vector<std::string>& commands) = 0;
  /// The same for a key whose requests have failed so many times, at least once.
  virtual Answer ask_again(const std::string& key, const std::vector<std::string>& commands,
                           uint32_t /*failures*/) {
    return ask(key, commands);
  }
  /// Does the work that no command should wait for. Called after each command.
  virtual void maintain() {}
  /// Finds the servers anew, so that the last checks do not ask a former primary.
  virtual void rediscover() {}
  /// Returns the number of servers that share the keys, as far as the route knows them.
  virtual uint32_t node_count() const { return 1; }
  virtual uint32_t node_of(const std::string& /*key*/) const { return 0; }
};

/// A route that has reached its servers, or why that failed.
using RouteResult = base::Result<std::unique_ptr<Route>, std::string>;

/// Addresses of which each serves all keys. Requests go to them in turn. After a failure, the turn
/// begins with those that have last served a request: a proxy that is cut off takes connections,
/// but fails each command only after its timeout.
std::unique_ptr<Route> route_to_any(std::vector<config::Address> addresses,
                                    cluster::Protocol protocol,
                                    std::vector<HandshakeStep> handshake, base::Duration timeout);

/// Returns a route to the listeners of a pool, or why none accepts the canaries.
RouteResult route_to_pool(const std::vector<cli::PoolListener>& listeners,
                          cluster::Protocol protocol, const std::string& secret,
                          base::Duration timeout);

/// The URL may name one server, Sentinels or a Redis Cluster. The next two serve this function.
RouteResult route_to_endpoint(const EndpointUrl& url, base::Duration timeout);
RouteResult route_to_cluster(std::vector<config::Address> seeds,
                             std::vector<HandshakeStep> handshake, base::Duration timeout);
RouteResult route_by_sentinels(const EndpointUrl& url, std::vector<HandshakeStep> login,
                               base::Duration timeout);

}  // namespace quorate::canaries
