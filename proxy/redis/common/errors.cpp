#include "proxy/redis/common/errors.h"

namespace quorate::redis {

std::string no_permission(const wire::CommandSpec& spec) {
  return "NOPERM this user has no permissions to run the '" + std::string(spec.name) + "' command";
}

std::string unserved_error(const relay::PrefixPlan& rule) {
  return "ERR keys that begin with '" + rule.prefix + "' live in pool '" + rule.pool +
         "', which this proxy does not serve";
}

void append_no_reply(std::string& out, const link::Backend& backend, RequestEnd end) {
  switch (end) {
    case RequestEnd::kNotExecuted:
      out.append("-ERR backend ").append(backend.label()).append(" unavailable");
      if (backend.is_paused()) {
        out.append(backend.newer_fence != 0
                       ? ": the pool has changed, and this proxy lacks the new map"
                       : ": the pool is paused for a migration");
      }
      out.append("\r\n");
      return;
    case RequestEnd::kTimedOut:
      out.append("-ERR backend ").append(backend.label()).append(" timed out\r\n");
      return;
    case RequestEnd::kUnknown:
      out.append("-INDETERMINATE backend ").append(backend.label());
      out.append(": outcome unknown\r\n");
      return;
  }
}

}  // namespace quorate::redis
