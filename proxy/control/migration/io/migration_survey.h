// The survey before a migration: which keys would move, and whether the targets take them. It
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

/// What the operator has allowed.
struct MigrationConsent {
  bool accepts_orphans = false;  ///< it is known what happens to the keys that a target has already
  bool is_forced = false;        ///< a target may persist less than a source
  bool skips_saves = false;
  bool has_saves = true;  ///< false below cluster version 4
};

MigrationSurvey survey_migration(const MigrationSite& site, MigrationConsent consent);

}  // namespace quorate::control
