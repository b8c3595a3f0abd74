#include "proxy/process/upgrade/outcome.h"

#include <unistd.h>

#include "proxy/config/units.h"
#include "proxy/version.h"

namespace quorate::process::upgrade {

std::string to_json(const Outcome& outcome) {
  const Reply reply{.ok = outcome.problem.empty(),
                    .old_pid = ::getpid(),
                    .old_release = std::string(kVersion),
                    .outcome = outcome,
                    .drain_timeout = config::duration_text(outcome.drain_timeout)};
  return common::write_json(reply) + "\n";
}

}  // namespace quorate::process::upgrade
