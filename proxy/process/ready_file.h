// The ready file signals that a program has started. A reader never sees a partial file.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::process {

/// Returns an error message, or nullopt on success. Writes a temporary file and renames it to
/// `path`.
std::optional<std::string> write_ready_file(const std::string& path, std::string_view text);

}  // namespace quorate::process
