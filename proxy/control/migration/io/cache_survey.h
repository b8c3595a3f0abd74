// The survey before the migration of a memcached pool: how many items would move or be deleted, and
// whether each server can list its keys and is the pool's alone. It blocks, and changes no item.
#pragma once

#include "proxy/control/migration/io/migration_survey.h"

namespace quorate::control {

MigrationSurvey survey_cache_migration(const MigrationSite& site);

}  // namespace quorate::control
