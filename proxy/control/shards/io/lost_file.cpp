#include "proxy/control/shards/io/lost_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <functional>
#include <system_error>
#include <utility>
#include <vector>

#include "consensus/base/assert.h"

namespace quorate::control {

namespace {

namespace fs = std::filesystem;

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

void LostFile::append(std::string_view bytes) {
  if (bytes.empty()) return;
  if (!file_) {
    ::mkdir(path_.parent_path().c_str(), 0700);  // the creation of the file reports a failure
    // All files begin under one name, so a crash leaves at most one of them behind.
    file_.emplace(path_.parent_path() / "unfinished", 0600);
  }
  file_->append(bytes);
}

std::optional<std::string> LostFile::keep(uint64_t size) {
  ASSERT(file_.has_value());
  file_->truncate(size);
  auto problem = file_->commit(path_, common::Durability::kName);
  if (!problem) drop_old_files(path_);
  return problem;
}

}  // namespace quorate::control
