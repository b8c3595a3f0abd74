// Pauses: CLIENT PAUSE in one worker. The proxy holds the commands; the backends are not paused.
//
// An upgrade holds commands too (session_transfer.h). Both share any(), so the data path has one
// check.
#pragma once

#include <map>

#include "proxy/relay/clients/clients.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Pauses {
 public:
  /// Sees each command before its dispatch.
  class Gate {
   public:
    virtual ~Gate() = default;
    /// Returns true if the session's next command must wait, with Wait::kTransfer.
    virtual bool holds(Session& session) = 0;
  };

  Pauses(Turn& turn, Clients& clients) : turn_(turn), clients_(clients) {}

  /// Pauses the pool for at least `duration`.
  void begin(cluster::PoolId pool, base::Duration duration, bool writes_only);
  void end(cluster::PoolId pool);
  /// `gate` may be nullptr.
  void set_gate(Gate* gate);
  /// Returns false if no pool is paused, and there is no gate.
  bool any() const { return any_; }
  /// Returns true if the pool's writes must wait.
  bool holds_writes(cluster::PoolId pool) const { return any() && find(pool) != nullptr; }
  /// Returns the reason why the session may dispatch no command at all, or Wait::kNone.
  Wait wait_of(Session& session) const;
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
  Gate* gate_ = nullptr;
  bool any_ = false;
};

}  // namespace quorate::relay
