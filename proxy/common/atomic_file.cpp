#include "proxy/common/atomic_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

namespace quorate::common {

namespace {

bool sync_folder(const std::string& path) {
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder.is_open() && ::fsync(folder.number()) == 0;
}

}  // namespace

AtomicFile::AtomicFile(std::string temporary, mode_t mode) : temporary_(std::move(temporary)) {
  // A file that exists might have another mode, or be a link.
  ::unlink(temporary_.c_str());
  file_ = Descriptor(::open(temporary_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  check(file_.is_open());
}

AtomicFile::~AtomicFile() {
  if (file_.is_open() && !temporary_.empty()) ::unlink(temporary_.c_str());
}

void AtomicFile::check(bool has_succeeded) {
  if (!has_succeeded) error_ = errno;
}

void AtomicFile::append(std::string_view bytes) {
  while (error_ == 0 && !bytes.empty()) {
    const ssize_t written = ::write(file_.number(), bytes.data(), bytes.size());
    check(written >= 0 || errno == EINTR);
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
}

void AtomicFile::truncate(uint64_t size) {
  if (error_ == 0) check(::ftruncate(file_.number(), static_cast<off_t>(size)) == 0);
}

std::optional<std::string> AtomicFile::commit(const std::string& path, Durability durability) {
  if (error_ == 0 && durability != Durability::kNone) check(::fsync(file_.number()) == 0);
  if (error_ == 0) check(std::rename(temporary_.c_str(), path.c_str()) == 0);
  if (error_ == 0) temporary_.clear();
  if (error_ == 0 && durability == Durability::kName) {
    const std::string folder = path.substr(0, path.rfind('/') + 1);
    check(sync_folder(folder + ".") && sync_folder(folder + ".."));
  }
  if (error_ == 0) return std::nullopt;
  return std::generic_category().message(error_);
}

std::optional<std::string> write_atomically(const std::string& path, std::string_view bytes,
                                            mode_t mode, Durability durability) {
  AtomicFile file(path + ".new", mode);
  file.append(bytes);
  return file.commit(path, durability);
}

}  // namespace quorate::common
