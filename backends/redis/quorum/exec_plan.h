// ExecPlan: MULTI … EXEC over several keys. No queued command depends on another key, so each key
// gets its own commands, in their order. MGET, MSET, DEL and their like are split by key.
//
// A key that is written runs its commands as one confirm. A key that is only read gets one read
// step for each command, and keeps its version.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"

namespace quorate::redis {

class ExecPlan final : public TransactionPlan {
 public:
  explicit ExecPlan(const QuorumCommand& exec);

  Decision decide(const Findings& findings) const override;
  std::string reply_to(const Findings& findings,
                       std::span<const std::string> results) const override;

 private:
  /// A command on one key.
  struct Piece {
    uint32_t key = 0;
    QueuedCommand queued;
  };
  /// A command as the client has queued it. Its pieces follow each other in `pieces_`.
  struct Call {
    wire::RedisCommand id{};
    uint32_t pieces = 0;
  };

  void add_pieces(const QueuedCommand& queued);

  std::vector<Call> calls_;
  std::vector<Piece> pieces_;
};

}  // namespace quorate::redis
