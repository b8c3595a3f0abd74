#include "proxy/redis/connection/users.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

using wire::AclUser;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

constexpr std::string_view kDefault = "default";

/// Returns the user's line without the passwords, because a new password ends no login.
std::string rights_of(AclUser user) {
  user.passwords.clear();
  user.needs_no_password = false;
  return user.line();
}

}  // namespace

void Users::begin(Session& session) {
  session.user = find(session, kDefault);
  session.traces.login_slot = session.slots.next();
  session.authenticated = !session.at_sentinel_port && password_matches(session, kDefault, "");
  session.reads_replicas = relay_.pools[session.listener_pool].plan->reads_from_replicas;
  session.restrict_commands();
}

bool Users::renew(Session& session) {
  if (session.is_canary || session.at_sentinel_port) return true;
  const bool is_named = session.user_name() != kDefault;
  const auto before = std::exchange(session.user, find(session, session.user_name()));
  session.restrict_commands();
  if (session.user == nullptr) return !is_named;
  if (!session.user->enabled) return false;
  if (before != nullptr && rights_of(*before) == rights_of(*session.user)) return true;
  abort_transaction(session);
  return may_keep_subscriptions(session);
}

std::shared_ptr<const AclUser> Users::find(const Session& session, std::string_view name) const {
  const auto& users = relay_.pools[session.listener_pool].plan->users;
  const AclUser* found = users != nullptr ? users->find(name) : nullptr;
  if (found == nullptr) return nullptr;
  return {users, found};  // keeps the whole user list alive
}

bool Users::password_matches(const Session& session, std::string_view user,
                             std::string_view password) const {
  const PoolPlan& pool = *relay_.pools[session.listener_pool].plan;
  // A user without a password must not open a Sentinel port that has one.
  const bool needs_password =
      session.at_sentinel_port && pool.sentinel && !pool.sentinel->password.empty();
  if (const auto named = find(session, user))
    return named->accepts(password) && !(needs_password && named->accepts(""));
  if (user != kDefault) return false;
  if (pool.password.empty()) return !needs_password;
  return wire::sha256_hex(password) == wire::sha256_hex(pool.password);
}

bool Users::is_sentinel_login(const Session& session, std::string_view user,
                              std::string_view password) const {
  const auto* sentinel = sentinel_of(session, *relay_.pools[session.listener_pool].plan);
  return sentinel != nullptr && !sentinel->password.empty() && user == sentinel->user &&
         wire::sha256_hex(password) == wire::sha256_hex(sentinel->password);
}

bool Users::may_ask_sentinel(const Session& session) const {
  const auto* sentinel = sentinel_of(session, *relay_.pools[session.listener_pool].plan);
  return sentinel != nullptr &&
         (sentinel->password.empty() || session.authenticated ||
          (session.details != nullptr && session.details->has_sentinel_login));
}

bool Users::authenticate(Session& session, std::string_view user, std::string_view password) {
  const bool is_for_sentinel = is_sentinel_login(session, user, password);
  const bool is_user = password_matches(session, user, password);
  if (is_for_sentinel || (is_user && session.at_sentinel_port))
    session.own_details().has_sentinel_login = true;
  if (!is_user || session.at_sentinel_port) return is_for_sentinel || is_user;
  if (user != session.user_name()) {  // WATCH and CLIENT TRACKING keep their links
    session.for_each_lent([](link::Link& lent) {
      if (lent.user != link::kNoUser) lent.user = link::kMixedUsers;
    });
  }
  session.user = find(session, user);
  session.authenticated = true;
  session.restrict_commands();
  session.own_details().user = user;
  session.traces.login_slot = session.slots.next();
  return true;
}

std::optional<std::string> Users::violation(const Command& command) {
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  const AclUser& user = *command.session.user;
  std::string error;
  if (!user.allows(spec)) {
    error = no_permission(spec);
  } else if (!user.allows_keys(spec, arguments)) {
    error = "NOPERM this user has no permissions to access one of the keys used as arguments";
  } else if (!user.allows_channels(spec, arguments)) {
    error = "NOPERM this user has no permissions to access one of the channels used as arguments";
  } else if (const auto option = user.refused_pattern(spec, arguments)) {
    error = "ERR " + std::string(*option) +
            " option of SORT denied due to insufficient ACL permissions.";
  } else {
    return std::nullopt;
  }
  if (spec.id == RedisCommand::kExec) error.insert(0, kDiscardedFor);
  return error;
}

bool Users::needs_named_user(const Command& command) const {
  if (command.spec.id == RedisCommand::kAclList) {  // shows the other users' password hashes
    return relay_.pools[command.session.listener_pool].plan->users != nullptr;
  }
  return has_trait(command.spec.id, wire::CommandTrait::kNeedsNamedUser);
}

bool Users::may_stream(const Command& command) const {
  const Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  if (!session.needs_checks()) return true;
  if (session.is_quorum() || !session.authenticated || session.in_subscriber_mode()) return false;
  if (session.user == nullptr || spec.single_key == 0) return false;
  // Later arguments decide whether these commands read, write, or do both.
  const bool may_do_both = spec.id == RedisCommand::kSet || spec.id == RedisCommand::kBitfield;
  return spec.single_key < arguments.size() && session.user->allows(spec) &&
         (!may_do_both || session.user->allows_all_of(arguments[spec.single_key])) &&
         session.user->allows_keys(spec, arguments) &&
         (spec.id != RedisCommand::kSortRo || session.user->reads_all_keys());
}

DispatchResult Users::acl(const Command& command) {
  Session& session = command.session;
  const auto& users = relay_.pools[session.listener_pool].plan->users;
  text_.clear();
  if (command.spec.id == RedisCommand::kAclWhoami) {
    wire::append_bulk(text_, session.user_name());
    return replies_.send(session, text_);
  }
  AclUser unlimited{.name = std::string(kDefault), .enabled = true};
  const std::string& secret = relay_.pools[session.listener_pool].plan->password;
  unlimited.needs_no_password = secret.empty();
  if (!secret.empty()) unlimited.passwords.push_back(wire::sha256_hex(secret));
  unlimited.keys = {{"*", true, true}};
  unlimited.channels = {"*"};
  unlimited.command_rules = "+@all";
  std::vector<const AclUser*> all;
  if (users == nullptr || users->find(kDefault) == nullptr) all.push_back(&unlimited);
  if (users != nullptr) {
    for (const AclUser& user : users->users) all.push_back(&user);
  }
  wire::append_array(text_, all.size());
  for (const AclUser* user : all) {
    wire::append_bulk(text_, command.spec.id == RedisCommand::kAclList ? user->line() : user->name);
  }
  return replies_.send(session, text_);
}

bool Users::may_keep_subscriptions(const Session& session) const {
  if (session.subscriber != nullptr && !session.subscriber->wanted.empty()) return false;
  if (session.has_topics_left() && !session.subscriber->rest->unsubscribes) return false;
  if (!session.is_subscribed()) return true;
  using Kind = session::TopicKind;
  return std::ranges::all_of(
      std::array{Kind::kChannel, Kind::kPattern, Kind::kShard}, [&](Kind kind) {
        return std::ranges::all_of(subscriptions_.names(session, kind), [&](auto name) {
          return session.user->allows_channel(name, kind == Kind::kPattern);
        });
      });
}

}  // namespace quorate::redis
