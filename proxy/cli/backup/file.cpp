#include "proxy/cli/backup/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <system_error>
#include <utility>

#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

File::File(std::string path, Mode mode) : path_(std::move(path)) {
  struct stat facts{};
  if (mode != Mode::kScratch && ::stat(path_.c_str(), &facts) == 0 && !S_ISREG(facts.st_mode)) {
    throw Error(path_ + " is not a regular file");
  }
  if (mode == Mode::kRead) {
    descriptor_ = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor_ >= 0 && ::fstat(descriptor_, &facts) == 0) {
      size_ = static_cast<uint64_t>(facts.st_size);
    }
  } else {
    temporary_ = path_ + ".partial-XXXXXX";
    descriptor_ = ::mkostemp(temporary_.data(), O_CLOEXEC);
  }
  if (descriptor_ < 0) fail();
  if (mode == Mode::kScratch) ::unlink(std::exchange(temporary_, {}).c_str());
}

File::~File() {
  ::close(descriptor_);
  if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

std::string File::read(uint64_t offset, size_t max) const {
  std::string bytes(std::min<uint64_t>(max, size_ - std::min(offset, size_)), '\0');
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t count = ::pread(descriptor_, bytes.data() + done, bytes.size() - done,
                                  static_cast<off_t>(offset + done));
    if (count < 0) fail();
    if (count == 0) throw Error(path_ + " has become shorter");
    done += static_cast<size_t>(count);
  }
  return bytes;
}

void File::append(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count =
        ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(size_));
    if (count < 0) fail();
    bytes.remove_prefix(static_cast<size_t>(count));
    size_ += static_cast<uint64_t>(count);
  }
}

const std::string& File::sync() {
  if (::fsync(descriptor_) != 0) fail();
  ::posix_fadvise(descriptor_, 0, 0, POSIX_FADV_DONTNEED);
  return temporary_;
}

void File::publish(const std::string& path) {
  path_ = path;
  if (std::rename(temporary_.c_str(), path_.c_str()) != 0) fail();
  temporary_.clear();
  // The file is complete in any case, and some file systems cannot sync a folder.
  const std::string folder = path_.substr(0, path_.rfind('/') + 1) + ".";
  if (const int above = ::open(folder.c_str(), O_RDONLY | O_CLOEXEC); above >= 0) {
    ::fsync(above);
    ::close(above);
  }
}

void File::fail() const { throw Error(path_ + ": " + std::generic_category().message(errno)); }

}  // namespace quorate::backup
