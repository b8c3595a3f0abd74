// The two kinds of world. Each function runs one world, and throws a Violation if a check fails.
// It first describes the world in `setting`.
#pragma once

#include <string>

#include "tests/simulation/control/group.h"

namespace quorate::control_simulation {

void run_admission_world(Group& group, std::string& setting);
void run_rollout_world(Group& group, std::string& setting);

}  // namespace quorate::control_simulation
