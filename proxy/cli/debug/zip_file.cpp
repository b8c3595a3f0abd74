#include "proxy/cli/debug/zip_file.h"

#include <fcntl.h>
#include <minizip/zip.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>

namespace quorate::cli {

namespace {

bool add_to_zip(zipFile archive, const ZipEntry& entry) {
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  ::localtime_r(&now, &local);
  zip_fileinfo info{};
  // A zip archive has the times of DOS.
  info.dosDate = static_cast<uLong>(std::max(local.tm_year - 80, 0)) << 25 |
                 static_cast<uLong>((local.tm_mon + 1) << 21 | local.tm_mday << 16 |
                                    local.tm_hour << 11 | local.tm_min << 5 | local.tm_sec / 2);
  return zipOpenNewFileInZip(archive, entry.name.c_str(), &info, nullptr, 0, nullptr, 0, nullptr,
                             Z_DEFLATED, Z_DEFAULT_COMPRESSION) == ZIP_OK &&
         zipWriteInFileInZip(archive, entry.content.data(),
                             static_cast<unsigned>(entry.content.size())) == ZIP_OK &&
         zipCloseFileInZip(archive) == ZIP_OK;
}

}  // namespace

std::string write_zip(const std::string& path, const std::vector<ZipEntry>& entries) {
  const int created = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (created < 0) return std::strerror(errno);
  ::close(created);
  zipFile archive = zipOpen64(path.c_str(), APPEND_STATUS_CREATE);
  if (archive != nullptr) {
    const bool has_all = std::ranges::all_of(
        entries, [archive](const ZipEntry& entry) { return add_to_zip(archive, entry); });
    if (zipClose(archive, nullptr) == ZIP_OK && has_all) return {};
  }
  std::string why = std::strerror(errno);
  ::unlink(path.c_str());
  return why;
}

}  // namespace quorate::cli
