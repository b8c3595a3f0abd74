#include "proxy/memcached/canary_keys.h"

#include <algorithm>
#include <array>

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

bool remove_canaries(std::string_view lines, std::string& rest) {
  // The lines of metadump, mgdump and cachedump.
  constexpr auto kBeginnings =
      std::to_array<std::string_view>({"key=~q%3Ad%3A", "mg ~q:d:", "ITEM ~q:d:"});
  if (lines.find("~q") == std::string_view::npos) return false;
  rest.clear();
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
    if (std::ranges::none_of(kBeginnings, [line](auto one) { return line.starts_with(one); })) {
      rest.append(line);
    }
    lines.remove_prefix(line.size());
  }
  return true;
}

}  // namespace quorate::memcached
