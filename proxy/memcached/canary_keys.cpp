#include "proxy/memcached/canary_keys.h"

#include <string>

namespace quorate::memcached {

bool log_in_to_drill(relay::Core& relay, TextReplies& replies, Session& session,
                     std::string_view line) {
  constexpr std::string_view kLogin = "quorate drill ";
  if (!line.starts_with(kLogin)) return false;
  line.remove_prefix(kLogin.size());
  // A canary may come before the proxy has heard of its drill. That is no real client's error.
  session.is_canary = true;
  if (relay.pools.plan().drill.accepts(line.substr(0, line.find_first_of("\r\n")))) {
    session.authenticated = true;
    replies.send(session, "OK");
  } else {
    session.closing = true;
    replies.send(session, "CLIENT_ERROR " + std::string(relay::kWrongDrillSecret));
  }
  return true;
}

}  // namespace quorate::memcached
