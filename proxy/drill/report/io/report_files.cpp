#include "proxy/drill/report/io/report_files.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>
#include <utility>

#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "consensus/storage/posix_directory.h"
#include "consensus/storage/replace_file.h"
#include "proxy/common/log.h"
#include "proxy/drill/report/report.h"

namespace quorate::drill {

namespace {

/// Returns the last error, or an empty string.
std::string write_reports(const std::string& path, const std::map<uint64_t, std::string>& reports) {
  auto folder = storage::open_directory(path);
  if (!folder) return storage::to_string(folder.error());
  std::string problem;
  for (const auto& [number, report] : reports) {
    const std::string name = std::to_string(number) + ".json";
    if (report.empty()) {
      std::error_code missing;
      std::filesystem::remove(std::filesystem::path(path) / name, missing);
      continue;
    }
    const auto done = storage::write_and_rename(*folder.value(), "unfinished", name, report);
    if (!done) problem = storage::to_string(done.error());
  }
  const storage::Status synced = folder.value()->sync();
  return synced ? problem : storage::to_string(synced.error());
}

}  // namespace

void ReportFiles::read(const std::function<bool(uint64_t, std::string)>& take) const {
  std::map<uint64_t, std::filesystem::path> files;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder_, error), end; !error && entry != end;
       entry.increment(error)) {
    const auto number = base::parse_integer<uint64_t>(entry->path().stem().string());
    if (number && entry->path().extension() == ".json") files[*number] = entry->path();
  }
  for (const auto& [number, path] : files) {
    std::string report;
    if (std::filesystem::file_size(path, error) <= limits::kMaxReportBytes) {
      std::ifstream file(path, std::ios::binary);
      report.assign(std::istreambuf_iterator<char>(file), {});
    }
    if (!take(number, std::move(report))) {
      common::log_warn("cannot read a drill's report", {{"file", path.string()}});
    }
  }
}

void ReportFiles::write(uint64_t number, std::string report) {
  waiting_[number] = std::move(report);
  if (work_.data == nullptr) begin_batch();
}

void ReportFiles::begin_batch() {
  batch_ = std::exchange(waiting_, {});
  work_.data = this;
  uv_queue_work(
      loop_, &work_,
      [](uv_work_t* work) {
        auto& files = *static_cast<ReportFiles*>(work->data);
        files.problem_ = write_reports(files.folder_, files.batch_);
      },
      [](uv_work_t* work, int) {
        auto& files = *static_cast<ReportFiles*>(std::exchange(work->data, nullptr));
        if (!files.problem_.empty()) {
          common::log_warn("cannot save a drill's report", {{"why", files.problem_}});
        }
        files.batch_.clear();
        if (!files.waiting_.empty()) files.begin_batch();
      });
}

}  // namespace quorate::drill
