// ObserverRights: limits the requests of *restricted* observers, which have proved only an observer
// credential (cluster/observers/observer_credential.h). Such an observer gets the map and may open
// one session that owns nothing, and note its key policies there. It cannot make other changes, use
// a session of a member or of another credential, say anything about the pools that its credential
// lacks, take the room of other credentials, or put its own words into the status of other proxies.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/observers/observer_credential.h"
#include "consensus/group/connectivity.h"
#include "consensus/group/output.h"

namespace quorate::group {

inline constexpr const char* kObserverRefusal =
    "a proxy that has only observer_secret cannot change the cluster: run the command on a voter";

/// What a restricted observer has proved.
struct Restriction {
  std::shared_ptr<const cluster::ObserverCredential> credential =
      std::make_shared<const cluster::ObserverCredential>();
  std::string name{};      ///< the name in its certificate, or empty if it may take any
  size_t credentials = 1;  ///< the number of credentials in the voter's file
};

class ObserverRights {
 public:
  /// The rest of the table is kept for members, and for requests that are under way.
  static constexpr size_t kMaxObserverSessions = cluster::kMaxSessions * 3 / 4;
  static constexpr size_t kSessionsPerSecond = 64;  ///< for each credential

  /// May be repeated after a reload. REQUIRES: the credential's name is then the same.
  void restrict(ConnectionId connection, Restriction restriction = {});
  void forget(ConnectionId connection);
  bool is_restricted(ConnectionId connection) const { return restricted_.contains(connection); }

  /// Returns false if the observer must be disconnected: its name is not valid, or its credential
  /// has its share of the voter's `max_observers`. Otherwise puts the credential into `name`.
  bool admit(ConnectionId connection, std::string& name, size_t max_observers) const;
  /// Returns the outcome, or nullopt if the request may be proposed. The request then has the
  /// credential's name, and nothing about other pools.
  std::optional<Outcome> judge(ConnectionId connection, Request& request,
                               const cluster::ClusterMap& map, Instant now);
  /// Returns false if this connection may not speak for `session`. It keeps the first one.
  bool may_confirm(ConnectionId connection, SessionId session, const cluster::ClusterMap& map);
  bool may_report(ConnectionId connection, BackendSerial backend,
                  const cluster::ClusterMap& map) const;
  /// Returns what the other proxies may learn from an observer's summary.
  HealthSummary filter(ConnectionId connection, HealthSummary health,
                       const cluster::ClusterMap& map) const;
  /// Returns a connection for each forbidden request since the last call.
  std::vector<ConnectionId> take_refused() { return std::exchange(refused_, {}); }

 private:
  struct Restricted : Restriction {
    cluster::Nonce nonce{};  ///< of its session
  };
  /// What the observers of one credential use at this voter.
  struct Use {
    size_t connections = 0;
    Instant second_ends{};
    size_t requests = 0;  ///< in this second
  };

  bool counts_request(const Restricted& observer, Instant now);

  std::map<ConnectionId, Restricted> restricted_;
  std::map<std::string, Use>
      uses_;  ///< by credential; an entry stays, so a reconnect gains nothing
  std::vector<ConnectionId> refused_;
};

}  // namespace quorate::group
