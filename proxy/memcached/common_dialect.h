// CommonDialect: the login and the backend handshake, which the text and binary dialects share.
#pragma once

#include "backends/memcached/handshake.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

class CommonDialect : public relay::Dialect {
 public:
  explicit CommonDialect(relay::Core& relay) : pools_(relay.pools) {}

  void begin(Session& session) final {
    const auto& users = pools_[session.pool].plan->users;
    const wire::AclUser* anonymous = users != nullptr ? users->find("default") : nullptr;
    session.authenticated = users == nullptr || (anonymous != nullptr && anonymous->enabled &&
                                                 anonymous->needs_no_password);
  }
  link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) final {
    return memcached::greeting(link.flavor(), credentials);
  }
  link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) final {
    return memcached::judge_greeting_reply(link.flavor(), reply);
  }

 private:
  const relay::Pools& pools_;
};

}  // namespace quorate::memcached
