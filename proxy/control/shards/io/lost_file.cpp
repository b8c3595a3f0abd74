#include "proxy/control/shards/io/lost_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <system_error>
#include <utility>
#include <vector>

namespace quorate::control {

namespace {

namespace fs = std::filesystem;

bool sync_folder(const fs::path& folder) {
  const int descriptor = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return false;
  const bool is_synced = ::fsync(descriptor) == 0;
  ::close(descriptor);
  return is_synced;
}

/// Deletes the oldest files beyond the folder's bounds, but never `newest`.
void drop_old_files(const fs::path& newest) {
  std::error_code error;
  std::vector<std::pair<fs::file_time_type, fs::path>> files;
  for (fs::directory_iterator entry(newest.parent_path(), error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().extension() != kLostFileSuffix) continue;
    files.emplace_back(
        entry->path() == newest ? fs::file_time_type::max() : entry->last_write_time(error),
        entry->path());
  }
  std::ranges::sort(files, std::greater());
  uint64_t bytes = 0;
  for (size_t i = 0; i < files.size(); ++i) {
    const uint64_t size = fs::file_size(files[i].second, error);
    if (error) continue;
    bytes += size;
    if (i >= kMaxLostFiles || bytes > kMaxLostFolderBytes) fs::remove(files[i].second, error);
  }
}

}  // namespace

// All files begin under one name, so a crash leaves at most one of them behind.
LostFile::LostFile(fs::path path)
    : path_(std::move(path)), unfinished_(path_.parent_path() / "unfinished") {}

LostFile::~LostFile() {
  if (descriptor_ < 0) return;
  ::close(descriptor_);
  ::unlink(unfinished_.c_str());
}

bool LostFile::succeeds(bool has_succeeded) {
  if (!has_succeeded) problem_ = std::generic_category().message(errno);
  return has_succeeded;
}

void LostFile::append(std::string_view bytes) {
  if (bytes.empty() || !problem_.empty()) return;
  if (descriptor_ < 0) {
    if (!succeeds(::mkdir(path_.parent_path().c_str(), 0700) == 0 || errno == EEXIST)) return;
    ::unlink(unfinished_.c_str());
    descriptor_ = ::open(unfinished_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (!succeeds(descriptor_ >= 0)) return;
  }
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor_, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (!succeeds(written > 0)) return;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
}

std::string LostFile::keep(uint64_t size) {
  const fs::path folder = path_.parent_path();
  const bool is_kept =
      problem_.empty() &&
      succeeds(::ftruncate(descriptor_, static_cast<off_t>(size)) == 0 &&
               ::fsync(descriptor_) == 0 && ::rename(unfinished_.c_str(), path_.c_str()) == 0 &&
               sync_folder(folder) && sync_folder(folder / ".."));
  if (is_kept) drop_old_files(path_);
  return problem_;
}

}  // namespace quorate::control
