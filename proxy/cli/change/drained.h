// Tells the operator when the server of a drained backend may be stopped.
#pragma once

#include <iosfwd>
#include <string>

#include <nlohmann/json_fwd.hpp>

namespace quorate::cli {

/// Waits a few seconds until every proxy that the leader hears has applied the drain of the backend
/// `name`. Says on `err` whether its server is safe to stop. `done` is the reply to the change.
void report_drained(const std::string& admin, const std::string& name,
                    const nlohmann::ordered_json& done, std::ostream& err);

}  // namespace quorate::cli
