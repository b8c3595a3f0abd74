// SaslLogins: authenticates clients of memcached's binary protocol. The only mechanism is PLAIN.
#pragma once

#include <string_view>

#include "proxy/memcached/binary_replies.h"

namespace quorate::memcached {

class SaslLogins {
 public:
  SaslLogins(relay::Core& relay, BinaryReplies& replies) : relay_(relay), replies_(replies) {}

  /// Returns true if the request needs a login; the client then gets an error and is closed.
  /// REQUIRES: the session is not authenticated.
  bool refuse_anonymous(Session& session, const wire::BinaryRequest& request);
  /// Answers a SASL request. `data` is the request's value.
  DispatchResult log_in(Session& session, const wire::BinaryRequest& request,
                        std::string_view data);

 private:
  relay::Core& relay_;
  BinaryReplies& replies_;
};

}  // namespace quorate::memcached
