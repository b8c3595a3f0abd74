// MovePlan: one command that writes several keys, or moves data from one key to another
// (moves_between_keys()). The plan checks types and sizes and reads the data before the commit. So
// no change can fail afterwards, and the reply is known at the commit.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"

namespace quorate::redis {

class MovePlan final : public TransactionPlan {
 public:
  explicit MovePlan(const QuorumCommand& move);

  Decision decide(const Findings& findings) const override;
  std::string reply_to(const Findings& /*findings*/,
                       std::span<const std::string> /*results*/) const override {
    return {};
  }

 private:
  static constexpr uint32_t kSource = 0;

  Decision set_all(const Findings& findings) const;
  Decision copy_value(const Findings& findings) const;
  Decision move_member(const Findings& findings) const;
  Decision move_element(const Findings& findings) const;
  /// Returns the index of the destination. It is kSource if both keys are the same.
  uint32_t destination() const { return static_cast<uint32_t>(keys().size() - 1); }
  Task replacement(uint32_t key, acceptor::Type type, int64_t expires_at_ms,
                   std::string_view value) const;

  const std::vector<std::string_view> words_;
  std::vector<std::string_view> values_;  // MSET, MSETNX: the last value of each key
};

}  // namespace quorate::redis
