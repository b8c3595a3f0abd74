// Users: the user of each session, its permissions, and the ACL commands.
//
// Without `users` in the configuration, the only user is "default", who may run every command
// except admin commands (Router::route_admin()). A configured user may run what its rules allow.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/subscriptions.h"

namespace quorate::redis {

class Users {
 public:
  Users(Core& relay, Subscriptions& subscriptions, OwnReplies& replies)
      : relay_(relay), subscriptions_(subscriptions), replies_(replies) {}

  /// Gives a new session the default user, logged in if that user needs no password.
  void begin(Session& session);
  /// Returns false if the session must be closed: its user was deleted or disabled, or lost a
  /// channel that the session is subscribed to. Applies a changed user list. Changed rules abort an
  /// open transaction.
  bool renew(Session& session);
  /// Returns the configured user of that name, or nullptr.
  std::shared_ptr<const wire::AclUser> find(const Session& session, std::string_view name) const;
  bool password_matches(const Session& session, std::string_view user,
                        std::string_view password) const;
  /// Returns true for the login of the Sentinel, which gives no access to data.
  bool is_sentinel_login(const Session& session, std::string_view user,
                         std::string_view password) const;
  /// Returns true if the port answers as a Sentinel, and the session may use its commands.
  bool may_ask_sentinel(const Session& session) const;
  /// Returns false if the password is wrong. Otherwise logs the session in: as a user, at the
  /// Sentinel, or both.
  bool authenticate(Session& session, std::string_view user, std::string_view password);

  /// Returns the error if the rules of the session's user forbid the command.
  /// REQUIRES: session.user is set.
  static std::optional<std::string> violation(const Command& command);
  /// Returns true if the command is only for configured users, although it changes no backend.
  bool needs_named_user(const Command& command) const;
  /// Returns true if the first arguments of a large command prove that the command is permitted.
  bool may_stream(const Command& command) const;

  /// Answers ACL WHOAMI, ACL USERS and ACL LIST.
  DispatchResult acl(const Command& command);

 private:
  /// Returns true if the user may keep all subscriptions. An unconfirmed subscription counts as
  /// forbidden.
  bool may_keep_subscriptions(const Session& session) const;

  Core& relay_;
  Subscriptions& subscriptions_;
  OwnReplies& replies_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
