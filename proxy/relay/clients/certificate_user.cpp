#include "proxy/relay/clients/certificate_user.h"

#include <span>
#include <string>

#include "backends/wire/acl.h"

namespace quorate::relay {

namespace {

const wire::AclUser* first_enabled_user(const wire::AclUsers& users,
                                        std::span<const std::string> names) {
  for (const std::string& name : names) {
    const wire::AclUser* user = name == "default" ? nullptr : users.find(name);
    if (user != nullptr && user->enabled) return user;
  }
  return nullptr;
}

const wire::AclUser* user_of_certificate(const wire::AclUsers& users,
                                         const tls::Certificate& certificate, tls::UserFrom from) {
  if (from == tls::UserFrom::kNone) return nullptr;
  if (from == tls::UserFrom::kCommonName) {
    return first_enabled_user(users, {&certificate.common_name, 1});
  }
  const wire::AclUser* user = first_enabled_user(users, certificate.dns_names);
  return user != nullptr ? user : first_enabled_user(users, certificate.other_names);
}

}  // namespace

void log_in_by_certificate(const PoolPlan& pool, session::Session& session,
                           const tls::Certificate& verified, tls::UserFrom from) {
  if (pool.protocol != cluster::Protocol::kRedis || pool.users == nullptr) return;
  const wire::AclUser* user = user_of_certificate(*pool.users, verified, from);
  if (user == nullptr) return;
  if (session.at_sentinel_port) {
    session.own_details().has_sentinel_login = true;
    return;
  }
  session.user = {pool.users, user};  // keeps the whole user list alive
  session.authenticated = true;
  session.own_details().user = user->name;
  session.restrict_commands();
}

}  // namespace quorate::relay
