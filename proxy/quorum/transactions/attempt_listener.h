// AttemptListener: learns how the attempt of a transaction ends. Each attempt calls it once, unless
// the attempt is cancelled.
#pragma once

#include <string_view>

#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

inline constexpr std::string_view kUnknownTransaction =
    "-INDETERMINATE transaction outcome unknown: all of it or nothing is applied\r\n";
inline constexpr std::string_view kLostResults =
    "-INDETERMINATE the transaction is committed, but its replies are lost\r\n";

class AttemptListener {
 public:
  /// Nothing was applied, and another attempt may succeed.
  virtual void on_given_up(OperationRef command) = 0;
  /// The command ends with this reply.
  virtual void on_ended(OperationRef command, End end, std::string_view reply) = 0;
  /// The record is chosen. Committer gives the reply.
  virtual void on_committed(OperationRef command) = 0;

 protected:
  ~AttemptListener() = default;
};

}  // namespace quorate::quorum
