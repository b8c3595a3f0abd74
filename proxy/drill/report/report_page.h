// The report of a drill as one HTML file. The file needs no network and runs no script: its plots
// are inline SVG. Every text of the report is escaped, because a report may come from anybody.
#pragma once

#include <string>
#include <string_view>

namespace quorate::drill {

/// Returns the page for the JSON text of a report. Fields that are missing or have an unexpected
/// type are left out.
std::string report_page(std::string_view report_json);

}  // namespace quorate::drill
