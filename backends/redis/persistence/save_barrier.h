// SaveBarrier: makes the data that a Redis server has now durable, and tells when that is so. A
// step that deletes or overwrites another copy of this data waits for it. Pure: the caller asks the
// server, on a thread or on an event loop.
//
//   the server has        the barrier sends   and passes when
//   no persistence        nothing             at once
//   snapshots             BGSAVE              a save has succeeded that began after the barrier
//   a log, `always`       nothing             no rewrite runs: the first one creates the log
//   another log           BGREWRITEAOF        a rewrite has succeeded that began after the barrier
//   unknown, and no log   nothing             as with snapshots
//
// A save counts whoever has started it, so a server that forbids the command can pass by its own
// rules. INFO does not tell how far a log is synced, and WAITAOF needs Redis 7.2 and a primary.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backends/redis/info.h"
#include "consensus/base/time.h"
#include "consensus/cluster/persistence.h"

namespace quorate::redis {

class SaveBarrier {
 public:
  enum class Action : uint8_t {
    kWait,       ///< ask for INFO again soon
    kSend,       ///< send command(), pass its reply to on_reply(), and then ask for INFO again
    kDone,       ///< the files have all that the server had at the first INFO
    kRestarted,  ///< another process has answered, and the barrier can never pass
  };

  /// `run_id` is the process that has the data, or a prefix of its id. If it is empty, the first
  /// INFO names the process.
  explicit SaveBarrier(cluster::Persistence persistence, std::string run_id = {});

  /// `info` has the sections Server, Persistence and Replication, as a plain INFO has. The first
  /// one must be asked for after the server has got the data, so first wait for a replica's offset.
  /// Only one request may be under way at a time; its reply may get lost.
  Action on_info(const Info& info, base::Instant now);
  /// Returns "BGSAVE" or "BGREWRITEAOF".
  std::string_view command() const { return has_log_ ? "BGREWRITEAOF" : "BGSAVE"; }
  /// `error` is the text of an error reply, or nullopt if the server has accepted the command.
  void on_reply(std::optional<std::string_view> error);

  /// Returns why the barrier may not pass without an operator, as words that follow the server's
  /// address: "has failed to save; its log says why". Returns nullopt while all goes well.
  const std::optional<std::string>& problem() const { return problem_; }

 private:
  /// Each returns true if the files have the data. REQUIRES: no save of that kind runs.
  bool has_snapshot(const Info& info);
  bool has_synced_log(const Info& info);
  Action ask_for_save(const Info& info, base::Instant now);

  cluster::Persistence persistence_;
  std::string run_id_;
  bool has_log_ = false;
  /// The time of the last snapshot, or the number of rewrites, at an INFO that showed no running
  /// save. So any later save has begun after the barrier.
  std::optional<uint64_t> baseline_;
  uint64_t changes_ = 0;    // that no snapshot had, at the baseline
  bool has_begun_ = false;  // a save, since the baseline
  base::Instant next_command_{};
  base::Duration backoff_ = std::chrono::seconds(1);
  std::optional<std::string> problem_;
};

}  // namespace quorate::redis
