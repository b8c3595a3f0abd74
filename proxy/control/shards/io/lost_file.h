// LostFile: one file of lost writes in data_dir/lost/. Only the owner may read it, because it holds
// clients' values. The file gets its name only when it is complete and on the disk.
//
// The folder keeps at most kMaxLostFiles files and kMaxLostFolderBytes; the oldest files go
// first. The calls wait for the disk, so no event loop may make them.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/base/limits.h"
#include "proxy/common/atomic_file.h"

namespace quorate::control {

inline constexpr uint64_t kMaxLostFileBytes = 256 * limits::kMiB;
inline constexpr uint64_t kMaxLostFolderBytes = 1024 * limits::kMiB;
inline constexpr size_t kMaxLostFiles = 1000;
inline constexpr std::string_view kLostFileSuffix = ".resp";

class LostFile {
 public:
  /// Creates nothing until the first bytes come, and leaves nothing without keep(). `path` must end
  /// with kLostFileSuffix.
  explicit LostFile(std::filesystem::path path) : path_(std::move(path)) {}

  /// keep() reports an error.
  void append(std::string_view bytes);
  /// Returns an error text, or nullopt. Keeps the first `size` bytes. REQUIRES: 0 < size <=
  /// appended.
  std::optional<std::string> keep(uint64_t size);

 private:
  const std::filesystem::path path_;
  std::optional<common::AtomicFile> file_;
};

}  // namespace quorate::control
