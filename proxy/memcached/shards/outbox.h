// Outbox: the requests that a shard's copies want to send, in order. The owner sends them, and
// brings the end of each request back exactly once, with its Tag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "consensus/cluster/topology.h"

namespace quorate::memcached {

enum class Purpose : uint8_t {
  // Of ShardInvalidator.
  kForget,
  kOwedFlush,
  kReport,
  kView,
  // Of a CacheWarmer.
  kTerm,
  kLook,
  kStore,
  kUndo,
  kLast,  ///< nothing follows the reply
};

struct Tag {
  Purpose purpose{};
  uint32_t owner = 0;  ///< the number of a CacheWarmer, or of a server's time in the shard
  uint32_t item = 0;   ///< the place in the CacheWarmer's batch
};

/// A server of a shard, as a worker knows it.
struct CacheServer {
  cluster::BackendId id{};
  cluster::BackendSerial serial{};
  CommandSet command_set = CommandSet::kMeta;
  bool counts = false;  ///< a replica that may be warmed

  bool operator==(const CacheServer&) const = default;
};

struct Outbox {
  struct Request {
    cluster::BackendId server{};
    link::Flavor flavor{};
    Tag tag;
    size_t end = 0;  ///< the offset in `bytes` behind the request
  };

  /// Completes the request whose bytes were just appended.
  void close(const CacheServer& server, Tag tag) {
    requests.push_back({server.id, flavor_of(server.command_set), tag, bytes.size()});
  }

  std::string bytes;
  std::vector<Request> requests;
};

}  // namespace quorate::memcached
