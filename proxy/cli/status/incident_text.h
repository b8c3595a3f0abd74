// The active incidents, with which `quorate status` begins.
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/admin/status_reply.h"

namespace quorate::cli {

/// The output of `status` and `backend list` fits a terminal of this width.
inline constexpr size_t kColumns = 100;

void write_incidents(const admin::IncidentsReply& incidents, bool has_colour, std::ostream& out);
/// Writes a line for each certificate of the status page that expires soon.
void write_expiring(const admin::StatusReply& status, bool has_colour, std::ostream& out);
void write_running_drill(const admin::RunningDrillReply& drill, bool has_colour, std::ostream& out);
/// Returns true if a pool refuses commands; with `is_strict`, if anything is wrong.
bool is_failure(const admin::IncidentsReply& incidents, bool is_strict);

/// Returns `text` in lines of at most `width` bytes, broken at blanks. A longer word stays whole.
std::vector<std::string> wrapped(std::string_view text, size_t width);

}  // namespace quorate::cli
