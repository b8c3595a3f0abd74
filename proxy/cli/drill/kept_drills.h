// The reports that the proxies keep. `quorate drill list`, `show` and `stop` are in
// kept_drills.cpp.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

/// Returns what an earlier drill did. Its commands come from the network, and deserve no trust.
DrillResult<drill::Scenario> kept_scenario(AdminPorts& ports, uint64_t number);

bool stdout_has_colour();
/// Prints the problem, and returns its exit code.
int print_problem(const DrillProblem& problem, std::ostream& err);

}  // namespace quorate::cli
