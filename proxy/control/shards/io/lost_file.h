// LostFile: one file of lost writes in data_dir/lost/. Only the owner may read it, because it holds
// clients' values. The file gets its name only when it is complete and on the disk.
//
// The folder keeps at most kMaxLostFiles files and kMaxLostFolderBytes; the oldest files go
// first. The calls wait for the disk, so no event loop may make them.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

#include "consensus/base/limits.h"

namespace quorate::control {

inline constexpr uint64_t kMaxLostFileBytes = 256 * limits::kMiB;
inline constexpr uint64_t kMaxLostFolderBytes = 1024 * limits::kMiB;
inline constexpr size_t kMaxLostFiles = 1000;
inline constexpr std::string_view kLostFileSuffix = ".resp";

class LostFile {
 public:
  /// Creates nothing until the first bytes come. `path` must end with kLostFileSuffix.
  explicit LostFile(std::filesystem::path path);
  /// Deletes the file, unless keep() has succeeded.
  ~LostFile();
  LostFile(const LostFile&) = delete;
  LostFile& operator=(const LostFile&) = delete;

  /// keep() reports an error.
  void append(std::string_view bytes);
  /// Returns an error text, or "". Keeps the first `size` bytes. REQUIRES: 0 < size <= appended.
  std::string keep(uint64_t size);

 private:
  bool succeeds(bool has_succeeded);

  const std::filesystem::path path_;
  const std::filesystem::path unfinished_;
  int descriptor_ = -1;
  std::string problem_;
};

}  // namespace quorate::control
