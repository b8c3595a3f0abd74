// Dump: the state of a memcached key listing ("lru_crawler metadump", "stats cachedump"). The
// backends of the pool send their parts one after the other, and each part streams to the client.
// The steps are in proxy/memcached/key_dumps.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::session {

struct Dump {
  std::string request;             ///< the request for every backend, with its line end
  std::vector<uint32_t> backends;  ///< in the order of the parts
  size_t next = 0;                 ///< index of the backend whose part is in flight or due
  uint32_t slot = 0;
  bool is_raw = false;     ///< keys are not URL-encoded and may contain line ends
  bool has_begun = false;  ///< the client has been sent some bytes
};

}  // namespace quorate::session
