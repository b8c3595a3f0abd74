// BulkList: builds the list of a request about many keys (backends/redis/quorum/bulk_requests.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/resp_write.h"

namespace quorate::quorum {

struct BulkList {
  std::string bytes;
  uint32_t count = 0;

  template <class... Words>
  void add(const Words&... words) {
    (wire::append_bulk(bytes, words), ...);
    count += sizeof...(words);
  }
};

}  // namespace quorate::quorum
