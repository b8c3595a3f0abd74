#include "proxy/process/upgrade/outcome.h"

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "proxy/config/units.h"
#include "proxy/version.h"

namespace quorate::process::upgrade {

std::string to_json(const Outcome& outcome) {
  nlohmann::ordered_json body;
  body["ok"] = outcome.problem.empty();
  body["old_pid"] = ::getpid();
  body["old_release"] = kVersion;
  if (outcome.problem.empty()) {
    body["new_pid"] = outcome.new_pid;
    body["new_release"] = outcome.new_release;
    body["warnings"] = outcome.warnings;
    body["clients_moved"] = outcome.clients_moved;
    body["clients_staying"] = outcome.clients_staying;
    body["drain_timeout"] = config::duration_text(outcome.drain_timeout);
  } else {
    body["problem"] = outcome.problem;
    body["old_serves"] = outcome.old_serves;
    if (!outcome.output.empty()) body["output"] = outcome.output;
  }
  return body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::process::upgrade
