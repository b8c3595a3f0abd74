// A *refusal* is an error of quorate that one plain server would not give, while nothing has
// failed. Some of these errors are made on a server or at another proxy, so only their words
// arrive. tests/docs/errors_test.py checks that the table of these words is complete.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backends/link/counters.h"

namespace quorate::link {

/// Returns nullopt unless the error reply is a refusal. `max_value` is the pool's setting.
std::optional<RefusalReason> refusal_in(std::string_view error, uint64_t max_value);
/// The same for the error of a script, which may also be any text of the application.
std::optional<RefusalReason> refusal_of_guard(std::string_view error);
/// Returns the first refusal among the elements of a reply to EXEC.
std::optional<RefusalReason> inner_refusal_in(std::string_view reply);

/// Returns true for a command that libraries and exporters try, and whose error they expect.
/// `command` is in lower case, such as "config|get".
bool is_capability_probe(std::string_view command, std::string_view first_argument);

/// One entry of `accept_refusals`: "REASON", "REASON COMMAND" or "REASON COMMAND PREFIX".
struct AcceptedRefusal {
  RefusalReason reason{};
  std::string command{};  ///< empty or "*" for all
  std::string_view prefix{};

  /// Returns nullopt for an unknown reason. The result has a view of `entry`.
  static std::optional<AcceptedRefusal> parse(std::string_view entry);
  bool matches(RefusalReason its_reason, std::string_view its_command, std::string_view key) const;
};

}  // namespace quorate::link
