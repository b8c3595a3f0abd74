#include "proxy/relay/clients/command_audit.h"

#include <utility>

namespace quorate::relay {

void CommandAudit::record(std::string_view command, std::string detail, uint64_t count) const {
  if (is_refused()) return;
  core_.facts.audited_commands.add({.pool = core_.pools[session_.listener_pool].plan->name,
                                    .command = std::string(command),
                                    .user = std::string(session_.user_name()),
                                    .address = session_.peer.text(session_.local_address()),
                                    .detail = std::move(detail),
                                    .count = count},
                                   session_.peer.ip_text());
}

}  // namespace quorate::relay
