// Dump: a list that every backend of a pool adds its part to, one after the other, and that streams
// to the client as it comes (memcached's "lru_crawler metadump", "stats cachedump"). What the
// dialect remembers between two parts; how it goes on is told in relay/memcached_dump.cpp.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::session {

struct Dump {
  std::string request;             ///< what each of them is asked, with its line end
  std::vector<uint32_t> backends;  ///< in the order of the parts
  size_t next = 0;                 ///< the one that is asked, or is to be asked
  uint32_t slot = 0;
  bool is_raw = false;     ///< keys are told as they are, and may hold line ends
  bool has_begun = false;  ///< some of it has gone to the client
};

}  // namespace quorate::session
