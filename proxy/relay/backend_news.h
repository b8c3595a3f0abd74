// BackendNews: what the control thread tells every worker about a backend, beside the plan.
#pragma once

#include <cstdint>

namespace quorate::relay {

enum class BackendNews : uint8_t {
  kAnswers,      ///< a probe is answered again after an outage
  kUnreachable,  ///< open connections get no answer, and new ones cannot be made
  kReadonly,     ///< a worker has reported LinkEvent::Kind::kReadonly
  kReplaced,     ///< after kReadonly, its address leads to another process
};

}  // namespace quorate::relay
