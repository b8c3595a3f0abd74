// The survey before a migration: which keys would move, and whether the servers allow that. It
// blocks for a few seconds at most, and changes nothing. Called by ServerCheck.
#pragma once

#include <string>
#include <vector>

#include "proxy/control/migration/io/node_connection.h"

namespace quorate::control {

struct MigrationSurvey {
  std::vector<std::string> lines;  ///< for the plan
  std::string refusal;             ///< why the migration would not finish, or empty
};

/// `accepts_orphans`: the operator has said what happens to the keys that a target has already.
MigrationSurvey survey_migration(const MigrationSite& site, bool accepts_orphans);

}  // namespace quorate::control
