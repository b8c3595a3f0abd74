// BinaryReplies: the replies that the proxy itself gives in memcached's binary protocol. Each reply
// has the opcode and the opaque of its request.
#pragma once

#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_binary.h"
#include "proxy/relay/core.h"
#include "proxy/relay/dispatch_result.h"

namespace quorate::memcached {

using relay::DispatchResult;
using relay::kDone;
using session::Session;

class BinaryReplies {
 public:
  explicit BinaryReplies(relay::Core& relay) : relay_(relay) {}

  /// Replies with success and `value`.
  void ok(Session& session, const wire::BinaryRequest& request, std::string_view value = {}) {
    send(session, request, wire::BinaryStatusCode::kOk, value);
  }
  /// Replies with `status` and memcached's text for that status.
  void error(Session& session, const wire::BinaryRequest& request, wire::BinaryStatusCode status) {
    send(session, request, status, wire::binary_status_text(status));
  }
  /// Replies that the backend is unavailable. Returns kDone.
  DispatchResult refuse(Session& session, const wire::BinaryRequest& request,
                        const link::Backend& backend);

 private:
  void send(Session& session, const wire::BinaryRequest& request, wire::BinaryStatusCode status,
            std::string_view text);

  relay::Core& relay_;
  std::string text_;
};

}  // namespace quorate::memcached
