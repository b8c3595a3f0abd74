// TextReplies: the replies that the proxy itself gives in memcached's text protocol.
#pragma once

#include <string>
#include <string_view>

#include "proxy/relay/core.h"
#include "proxy/relay/dispatch_result.h"

namespace quorate::memcached {

using relay::DispatchResult;
using relay::kDone;
using session::Session;

inline constexpr std::string_view kOnlyKeysOfDrill =
    "CLIENT_ERROR a drill's connection may only use the keys of the drill";

class TextReplies {
 public:
  explicit TextReplies(relay::Core& relay) : relay_(relay) {}

  /// Replies with `line` and a line end.
  void send(Session& session, std::string_view line);
  /// Like send(), and returns kDone.
  DispatchResult finish(Session& session, std::string_view line) {
    send(session, line);
    return kDone;
  }
  /// Replies that the backend is unavailable, unless `silently` is set. Returns kDone.
  DispatchResult refuse(Session& session, const link::Backend& backend, bool silently);

 private:
  relay::Core& relay_;
  std::string text_;
};

}  // namespace quorate::memcached
