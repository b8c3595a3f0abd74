// The tables of backends and of their shards, for `quorate backend list` and `quorate status`.
#pragma once

#include <iosfwd>

#include "proxy/admin/status_reply.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

/// Returns every column, for a pipe and for --wide. New columns are added at the end.
Table wide_backend_table(const admin::StatusReply& status);

/// Cuts the long DNS names of the servers down to the first labels that tell them apart. Returns
/// false if no name has changed.
bool shorten_addresses(admin::StatusReply& status);

/// Prints the columns that tell how each backend does, under headings, within kColumns. Columns
/// without any value are left out, and a long reason goes on below its row.
void write_backend_table(const admin::StatusReply& status, std::ostream& out);

/// Prints the table as Table::write_section() does. The cells beyond kColumns go below their row.
void write_fitted(Table table, std::ostream& out);

/// Prints the shards and the newest failovers, if there are any.
void write_shards(const admin::StatusReply& status, std::ostream& out);

}  // namespace quorate::cli
