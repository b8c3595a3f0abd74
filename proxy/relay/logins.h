// Logins: one worker's delay for clients that guess passwords, in every protocol.
//
// The delay comes before the password is checked. A delay of failures only would not help: the
// client would take a missing reply for "wrong" and connect again.
//
//   a connection that has failed five times       waits a second before each further attempt
//   a host that guesses a user's password         waits a tenth of a second, on every connection
//
// The second delay is short and nobody is locked out, because the host may also run honest clients.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "proxy/session/session.h"

namespace quorate::relay {

class Relay;

class Logins {
 public:
  explicit Logins(Relay& relay) : relay_(relay) {}

  /// Returns true if the session has to wait before its password for `user` is checked. The command
  /// is then dispatched again.
  bool must_wait(session::Session& session, std::string_view user);
  /// Counts a wrong password.
  void on_failure(session::Session& session, std::string_view user);
  void on_time();

 private:
  std::string_view known_name(const session::Session& session, std::string_view user) const;
  uint64_t source_of(const session::Session& session, std::string_view user) const;

  Relay& relay_;
  std::multimap<base::Instant, base::SlabId> waiting_;  // no entry stays longer than a second
};

}  // namespace quorate::relay
