// BackendNews: events about a backend that the control thread sends to every worker, outside the
// plan.
#pragma once

#include <cstdint>

namespace quorate::relay {

enum class BackendNews : uint8_t {
  kAnswers,      ///< a health check succeeds again after an outage
  kUnreachable,  ///< open connections get no reply, and the server is not just busy
  kReadonly,     ///< a worker has reported LinkEvent::Kind::kReadonly
  kReplaced,     ///< after kReadonly, the backend's address leads to another process
};

}  // namespace quorate::relay
