// A directory of the real file system, locked with flock for the lifetime of the object.
#pragma once

#include <memory>
#include <string>

#include "consensus/storage/directory.h"

namespace quorate::storage {

/// Creates the directory if it is missing. The parent directory must exist.
Result<std::unique_ptr<Directory>> open_directory(const std::string& path);

}  // namespace quorate::storage
