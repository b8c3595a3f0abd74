// The file system interface of the log: one directory of append-only files.
//
// Both implementations (posix_directory.h and the tests' simulated disk) guarantee no more than
// POSIX does. Until File::sync succeeds, a crash may lose any part of the appended data, in any
// order. Until Directory::sync succeeds, a crash may undo a creation, a rename or a removal. After
// a failed sync the contents of the disk are unknown, even if a later sync succeeds.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/storage/error.h"

namespace quorate::storage {

class File {
 public:
  virtual ~File() = default;
  /// Appends all of `bytes`. After a failure, a part may have been appended.
  virtual Status append(std::string_view bytes) = 0;
  virtual Status sync() = 0;
};

class Directory {
 public:
  virtual ~Directory() = default;
  /// Returns the file names in ascending order.
  virtual Result<std::vector<std::string>> list() = 0;
  virtual Result<std::string> read(const std::string& name) = 0;
  /// Creates an empty file, replacing any file of that name.
  virtual Result<std::unique_ptr<File>> create(const std::string& name) = 0;
  virtual Status rename(const std::string& from, const std::string& to) = 0;
  virtual Status remove(const std::string& name) = 0;
  virtual Status sync() = 0;
};

}  // namespace quorate::storage
