// Unfinished: enforces unfinished_timeout. A client must complete a command in that time, or add
// limits::kUnfinishedProgress bytes to it. The same holds for a transaction, once the proxy holds
// more than one read of it. The time does not run while the proxy makes the client wait.
//
// One sweep over the sessions replaces a timer for each command, so the timeout is up to a quarter
// late. The sweeps run only while something is unfinished.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>

#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/uploads.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct UnfinishedDependencies {
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Clients& clients_;
  Uploads& uploads_;
};

class Unfinished : UnfinishedDependencies {
 public:
  explicit Unfinished(const UnfinishedDependencies& dependencies)
      : UnfinishedDependencies(dependencies) {}

  /// Makes sure that a sweep follows, because the session has something unfinished.
  void watch(const Session& session);
  void on_time();

 private:
  /// An unfinished command or transaction.
  struct Mark {
    uint32_t slot;  ///< identifies it: the session's next reply slot when it began
    uint64_t bytes;
    base::Instant since{};
  };
  using Marks = std::unordered_map<uint64_t, Mark>;  // by client id

  static std::optional<Mark> command_of(const Session& session);
  static std::optional<Mark> transaction_of(const Session& session);
  /// Returns true if the time for `now` is over. Otherwise notes `now` in `marks`.
  bool is_overdue(const Session& session, std::optional<Mark> now, const Marks& before,
                  Marks& marks);

  Marks commands_;
  Marks transactions_;
  base::Instant next_sweep_ = base::kNever;
};

}  // namespace quorate::relay
