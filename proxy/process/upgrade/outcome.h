// Outcome: the answer to `quorate upgrade`.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/common/json_fields.h"

namespace quorate::process::upgrade {

/// The time that a new program has until it serves.
inline constexpr base::Duration kDefaultTimeout = std::chrono::seconds(60);
inline constexpr base::Duration kMaxTimeout = std::chrono::hours(1);

struct Outcome {
  std::string problem;  ///< empty if the new process serves
  std::string output;   ///< with a problem: what the new program has printed
  bool old_serves = false;
  uint32_t new_pid = 0;
  std::string new_release;
  std::vector<std::string> warnings;
  uint64_t clients_moved = 0;
  uint64_t clients_staying = 0;
  base::Duration drain_timeout{};
};

/// The reply to POST /api/v1/upgrade.
struct Reply {
  bool ok = false;
  int64_t old_pid = 0;
  std::string old_release;
  Outcome outcome;
  std::string drain_timeout;  ///< as in the configuration file

  JSON_FIELDS(ok, old_pid, old_release, only_if(ok, outcome.new_pid),
              only_if(ok, outcome.new_release), only_if(ok, outcome.warnings),
              only_if(ok, outcome.clients_moved), only_if(ok, outcome.clients_staying),
              only_if(ok, drain_timeout), omit_empty(outcome.problem),
              only_if(!ok, outcome.old_serves), only_if(!ok, omit_empty(outcome.output)))
};

}  // namespace quorate::process::upgrade
