// CommandAudit: watches the dispatch of one client's command that belongs into the audit log
// (shared/audited_commands.h). The dialects make one before they dispatch such a command.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/relay/core.h"

namespace quorate::relay {

class CommandAudit {
 public:
  CommandAudit(Core& core, const Session& session)
      : core_(core), session_(session), errors_before_(own_errors()) {}

  /// Returns true if the proxy has answered with an error of its own since the construction.
  bool is_refused() const { return own_errors() != errors_before_; }
  /// Records the command, unless is_refused(). `detail` must have no secret.
  void record(std::string_view command, std::string detail = {}, uint64_t count = 1) const;

 private:
  uint64_t own_errors() const { return core_.pools[session_.listener_pool].counters.own_errors; }

  Core& core_;
  const Session& session_;
  const uint64_t errors_before_;
};

}  // namespace quorate::relay
