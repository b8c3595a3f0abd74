// The table of backends, for `quorate backend list` and `quorate status`. The argument `status` is
// the status page.
#pragma once

#include <iosfwd>

#include <nlohmann/json_fwd.hpp>

#include "proxy/cli/table.h"

namespace quorate::cli {

/// Returns every column, for a pipe and for --wide. New columns are added at the end.
Table wide_backend_table(const nlohmann::ordered_json& status);

/// Prints the columns that tell how each backend does, under headings, within kColumns. Columns
/// without any value are left out, and a long reason goes on below its row.
void write_backend_table(const nlohmann::ordered_json& status, std::ostream& out);

}  // namespace quorate::cli
