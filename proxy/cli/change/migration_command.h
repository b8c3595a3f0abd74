// `quorate pool migration`: shows the migration of a pool, cancels it, or changes the limit of its
// pause. Also the lines about migrations in `quorate status` and `quorate backend list`.
#pragma once

#include <iosfwd>

#include "proxy/admin/replies.h"
#include "proxy/cli/change/change_command.h"

namespace quorate::cli {

/// Returns the exit code.
int run_migration(const ChangeOptions& options, std::istream& in, std::ostream& out,
                  std::ostream& err);

/// Prints a line for each running migration.
void write_migrations(const admin::StatusReply& status, std::ostream& out);

}  // namespace quorate::cli
