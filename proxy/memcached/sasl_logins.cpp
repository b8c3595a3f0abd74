#include "proxy/memcached/sasl_logins.h"

#include "backends/wire/memcached/memcached_login.h"
#include "consensus/base/text.h"

namespace quorate::memcached {

using wire::BinaryOpcode;
using wire::BinaryStatusCode;

bool SaslLogins::refuse_anonymous(Session& session, const wire::BinaryRequest& request) {
  switch (request.loud) {
    case BinaryOpcode::kSaslList:
    case BinaryOpcode::kSaslAuth:
    case BinaryOpcode::kSaslStep:
    case BinaryOpcode::kVersion: return false;
    default: break;
  }
  replies_.error(session, request, BinaryStatusCode::kAuthError);
  session.closing = true;
  return true;
}

DispatchResult SaslLogins::log_in(Session& session, const wire::BinaryRequest& request,
                                  std::string_view data) {
  constexpr size_t kLongestMechanism = 32;
  const auto& users = relay_.pools[session.pool].plan->users;
  const auto refuse = [&](BinaryStatusCode status) {
    replies_.error(session, request, status);
    return kDone;
  };
  if (users == nullptr) return refuse(BinaryStatusCode::kUnknownCommand);
  if (request.loud == BinaryOpcode::kSaslList) {
    replies_.ok(session, request, "PLAIN");
    return kDone;
  }
  if (request.key.size() > kLongestMechanism) return refuse(BinaryStatusCode::kInvalid);
  const auto login = wire::read_sasl_plain(data);
  const bool is_plain =
      request.loud == BinaryOpcode::kSaslAuth && base::equal_ignoring_case(request.key, "PLAIN");
  const wire::AclUser* user = login && is_plain ? users->find(login->user) : nullptr;
  const std::string_view name = login ? login->user : std::string_view();
  const std::string_view password = login ? login->password : std::string_view();
  if (session.has_commands_of_other_user(name)) return session::Wait::kAnswered;
  const relay::Logins::Verdict verdict = relay_.logins.admit(session, name, password);
  if (verdict == relay::Logins::Verdict::kWait) return session::Wait::kLogin;
  if (verdict == relay::Logins::Verdict::kRefuse) return refuse(BinaryStatusCode::kTemporary);
  session.authenticated = user != nullptr && user->accepts(password);
  if (!session.authenticated) {
    relay_.logins.on_failure(session, name, password);
    return refuse(BinaryStatusCode::kAuthError);
  }
  session.own_details().user = name;
  replies_.ok(session, request, "Authenticated");
  return kDone;
}

}  // namespace quorate::memcached
