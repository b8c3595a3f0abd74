#include "proxy/redis/links/own_commands.h"

namespace quorate::redis {

bool OwnCommands::send(link::Link& link, std::string_view request) {
  if (link.is_feed()) {
    feeds_.send_quietly(relay_.backends.of(link), request);
    return true;
  }
  if (link.is_lent()) {
    const Session* owner = relay_.clients.find_live(link.owner);
    if (owner == nullptr || owner->uploads_to(link) || link.is_blocked()) return false;
    if (owner->pin == &link && owner->transaction != nullptr && owner->transaction->begun)
      return false;
  }
  if (link.framer.expects_lines()) {
    // The reply comes between the lines of MONITOR, and Monitors drops it.
    if (!link.pendings().empty()) return false;
    link.requests().release_sent(relay_.chunks);
    relay_.requests.append(link, request);
    return true;
  }
  relay_.requests.append(link, request);
  relay_.requests.expect(
      link, {.detail = link.redis.database, .arrival = relay_.turn.now(), .is_timed_out = true});
  return true;
}

bool OwnCommands::move_blocked(link::Link& link, bool is_suspect) {
  Session* owner = link.is_lent() ? relay_.clients.find_live(link.owner) : nullptr;
  return owner != nullptr && owner->pin == &link && interrupter_.move(*owner, is_suspect);
}

}  // namespace quorate::redis
