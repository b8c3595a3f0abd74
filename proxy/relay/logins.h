// Logins: one worker's delay for clients that guess passwords, in every protocol.
//
// The delay comes before the password is checked. A delay of failures only would not help: the
// client would take a missing reply for "wrong" and connect again.
//
//   a connection that has failed five times       waits a second before each further attempt
//   a host that guesses a user's password         waits a tenth of a second, on every connection
//
// The second delay is short and locks no client out, because the host may also run honest clients.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "proxy/relay/clients.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/process_facts.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Logins {
 public:
  Logins(ProcessFacts& facts, Turn& turn, Pools& pools, Clients& clients)
      : facts_(facts), turn_(turn), pools_(pools), clients_(clients) {}

  /// Returns true if the session has to wait before its password for `user` is checked. The command
  /// must then return Wait::kLogin.
  bool must_wait(Session& session, std::string_view user);
  /// Counts a wrong password.
  void on_failure(Session& session, std::string_view user);
  void on_time();

 private:
  std::string_view known_name(const Session& session, std::string_view user) const;
  uint64_t source_of(const Session& session, std::string_view user) const;

  ProcessFacts& facts_;
  Turn& turn_;
  Pools& pools_;
  Clients& clients_;
  std::multimap<base::Instant, base::SlabId> waiting_;  // no entry stays longer than a second
};

}  // namespace quorate::relay
