// File: a regular file. A new file has mode 0600 and a temporary name, and is removed unless it is
// published. Errors throw an Error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::backup {

class File {
 public:
  enum class Mode : uint8_t {
    kRead,
    kNew,      ///< has the name PATH.partial-XXXXXX until publish()
    kScratch,  ///< lies beside PATH, and has no name
  };
  File(std::string path, Mode mode);
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File();

  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }
  /// Returns up to `max` bytes; fewer only at the end of the file.
  std::string read(uint64_t offset, size_t max) const;
  void append(std::string_view bytes);
  void truncate() { size_ = 0; }
  /// Makes the content durable, and drops it from the page cache. Returns the temporary name.
  const std::string& sync();
  /// Renames the file to `path`. REQUIRES: sync() has followed the last append().
  void publish(const std::string& path);

 private:
  [[noreturn]] void fail() const;

  std::string path_;
  std::string temporary_;
  int descriptor_ = -1;
  uint64_t size_ = 0;
};

}  // namespace quorate::backup
