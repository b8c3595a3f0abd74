// Logins: one worker's delay for clients that guess passwords, in every protocol.
//
// The delay comes before the password is checked. A delay of failures only would not help: the
// client would take a missing reply for "wrong" and connect again.
//
//   a connection that has failed five times   waits a second before each further attempt
//   a source: a host, with one user of a pool  has wrong_password_rate wrong passwords a second,
//                                              over all connections and workers (login_failures.h)
//
// The host may also run honest clients, so only a new wrong password uses up the source's
// allowance: an application with an outdated password learns nothing by repeating it. Of the logins
// that wait for it, those of connections with fewer failures go first, and among these the newest:
// the guesses that have piled up do not delay a new client. Each worker gets one attempt whenever
// the source may try again, so that no worker's clients starve.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/relay/clients/clients.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Logins {
 public:
  Logins(ProcessFacts& facts, Turn& turn, Pools& pools, Clients& clients)
      : facts_(facts), turn_(turn), pools_(pools), clients_(clients) {}

  enum class Verdict : uint8_t {
    kCheck,   ///< the password may be checked now
    kWait,    ///< the command must return Wait::kLogin
    kRefuse,  ///< the login has waited too long; its password must not be checked
  };
  /// The reason for kRefuse.
  static constexpr std::string_view kTooManyFailures =
      "too many wrong passwords from this host: try again";

  /// Must be called before each check of a password for `user`.
  Verdict admit(Session& session, std::string_view user, std::string_view password);
  /// Counts a wrong password.
  void on_failure(Session& session, std::string_view user, std::string_view password);
  void on_time();

 private:
  /// The logins of one source that wait in this worker.
  struct Queue {
    struct Login {
      base::SlabId session;
      base::Instant since;
    };
    base::Instant due{};               ///< this worker's next attempt
    std::map<uint64_t, Login> logins;  ///< by client id
  };

  bool is_repeated(uint64_t source, std::string_view password) const;
  bool has_waited_too_long(const Session& session, const Queue::Login& login) const;
  /// Resumes the next login, and the logins that have waited too long.
  void resume_next(Queue& queue);
  std::string_view known_name(const Session& session, std::string_view user) const;
  uint64_t source_of(const Session& session, std::string_view user) const;

  ProcessFacts& facts_;
  Turn& turn_;
  Pools& pools_;
  Clients& clients_;
  std::multimap<base::Instant, base::SlabId> waiting_;  // no entry stays longer than a second
  std::map<uint64_t, Queue> queues_;  // by source; at most one login for each session
  std::deque<std::pair<uint64_t, std::string>> wrong_;  // the last sources and hashes of passwords
};

}  // namespace quorate::relay
