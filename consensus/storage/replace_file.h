// Replaces a small file of a Directory, so that a crash leaves the old content or the new one.
#pragma once

#include <string>
#include <string_view>

#include "consensus/storage/directory.h"

namespace quorate::storage {

/// A crash may bring the old file back until the caller has synced the directory.
inline Status write_and_rename(Directory& directory, const std::string& temporary,
                               const std::string& name, std::string_view bytes) {
  auto file = directory.create(temporary);
  if (!file) return base::Failure{file.error()};
  Status done = file.value()->append(bytes);
  if (done) done = file.value()->sync();
  return done ? directory.rename(temporary, name) : done;
}

/// Succeeds once the new file is on the disk. The temporary name is NAME.new.
inline Status replace_file(Directory& directory, const std::string& name, std::string_view bytes) {
  const Status done = write_and_rename(directory, name + ".new", name, bytes);
  return done ? directory.sync() : done;
}

}  // namespace quorate::storage
