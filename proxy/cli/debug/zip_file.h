// Writes a zip archive.
#pragma once

#include <string>
#include <vector>

namespace quorate::cli {

struct ZipEntry {
  std::string name;
  std::string content;
};

/// Returns an error message, or "" on success. Creates a file that only its owner can read, and
/// never replaces one.
std::string write_zip(const std::string& path, const std::vector<ZipEntry>& entries);

}  // namespace quorate::cli
