// Pauses: CLIENT PAUSE in one worker. The proxy holds the commands; the backends are not paused.
#pragma once

#include <map>

#include "proxy/relay/clients.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Pauses {
 public:
  Pauses(Turn& turn, Clients& clients) : turn_(turn), clients_(clients) {}

  /// Pauses the pool for at least `duration`.
  void begin(cluster::PoolId pool, base::Duration duration, bool writes_only);
  void end(cluster::PoolId pool);
  /// Returns false if no pool is paused.
  bool any() const { return !by_pool_.empty(); }
  /// Returns true if the pool's writes must wait.
  bool holds_writes(cluster::PoolId pool) const { return any() && find(pool) != nullptr; }
  /// Returns true if all commands of the pool must wait.
  bool holds_all(cluster::PoolId pool) const {
    return holds_writes(pool) && !find(pool)->writes_only;
  }
  /// Makes the session wait until the pause is over. Closes the session if its client has left.
  void hold(Session& session);
  /// Resumes the sessions of pools whose pause is over.
  void on_time();

 private:
  struct Pause {
    base::Instant until{};
    bool writes_only = false;
  };

  /// Returns nullptr if the pool is not paused now.
  const Pause* find(cluster::PoolId pool) const;

  Turn& turn_;
  Clients& clients_;
  std::map<cluster::PoolId, Pause> by_pool_;
};

}  // namespace quorate::relay
