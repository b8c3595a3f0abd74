// The survey before the migration of a memcached pool: how many items would move, and whether each
// server can list its keys. It blocks for a few seconds at most, and changes nothing.
#pragma once

#include "proxy/control/migration/io/migration_survey.h"

namespace quorate::control {

MigrationSurvey survey_cache_migration(const MigrationSite& site);

}  // namespace quorate::control
