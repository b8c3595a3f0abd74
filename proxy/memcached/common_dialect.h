// CommonDialect: the login and the backend handshake, which the text and binary dialects share.
#pragma once

#include "backends/memcached/handshake.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

class CommonDialect : public relay::Dialect {
 public:
  explicit CommonDialect(relay::Core& relay) : pools_(relay.pools) {}

  void begin(Session& session) final { session.authenticated = admits_anonymous(session); }
  bool renew_user(Session& session) final {
    if (session.is_canary) return true;
    const auto& users = pools_[session.pool].plan->users;
    // Without users, a client that has not logged in yet could never do so.
    if (users == nullptr) return session.authenticated;
    if (!session.authenticated) return true;
    if (session.details == nullptr) return admits_anonymous(session);  // it has named no user
    const wire::AclUser* user = users->find(session.details->user);
    return user != nullptr && user->enabled;
  }
  link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) final {
    return memcached::greeting(link.flavor(), credentials);
  }
  link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) final {
    return memcached::judge_greeting_reply(link.flavor(), reply);
  }

 private:
  bool admits_anonymous(const Session& session) const {
    const auto& users = pools_[session.pool].plan->users;
    if (users == nullptr) return true;
    const wire::AclUser* anonymous = users->find("default");
    return anonymous != nullptr && anonymous->enabled && anonymous->needs_no_password;
  }

  const relay::Pools& pools_;
};

}  // namespace quorate::memcached
