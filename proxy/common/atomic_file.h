// AtomicFile: a file that is written under a temporary name, and gets its real name only when it is
// complete. A reader of that name sees the old content or the new one, never a part.
//
// The calls wait for the disk, if they sync. Files in a voter's data directory go through
// consensus/storage/replace_file.h instead, because tests simulate that disk.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/common/descriptor.h"

namespace quorate::common {

/// What holds after a crash of the machine.
enum class Durability : uint8_t {
  kNone,     ///< the file may be damaged
  kContent,  ///< the file is the old one or the new one
  kName,     ///< the file is the new one, even in a folder that has just been created
};

class AtomicFile {
 public:
  /// Creates `temporary` with `mode` less the umask, in place of any file of that name.
  AtomicFile(std::string temporary, mode_t mode);
  AtomicFile(const AtomicFile&) = delete;
  AtomicFile& operator=(const AtomicFile&) = delete;
  /// Deletes the file, unless it has got its name.
  ~AtomicFile();

  void append(std::string_view bytes);
  void truncate(uint64_t size);
  /// Returns the first error of any call, or nullopt. REQUIRES: `path` is beside the temporary
  /// file.
  std::optional<std::string> commit(const std::string& path, Durability durability);

 private:
  /// Notes errno unless `has_succeeded`.
  void check(bool has_succeeded);

  std::string temporary_;  ///< empty after the rename
  Descriptor file_;
  int error_ = 0;
};

/// Returns an error text, or nullopt. The temporary name is PATH.new.
std::optional<std::string> write_atomically(const std::string& path, std::string_view bytes,
                                            mode_t mode, Durability durability);

}  // namespace quorate::common
