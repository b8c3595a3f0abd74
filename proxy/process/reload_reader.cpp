#include "proxy/process/reload_reader.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "proxy/common/log.h"
#include "proxy/process/listeners.h"

namespace quorate::process {

namespace {

/// Returns an error text, or an empty text. The log creates its file and the folders above it, so
/// this function creates the first entry that is missing, and removes it again.
std::string problem_with_log_file(const std::string& file) {
  if (file.empty()) return {};
  const auto is_missing = [](const std::filesystem::path& path) {
    std::error_code ignored;
    return !std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
  };
  std::filesystem::path entry = file;
  bool works = false;
  if (is_missing(entry)) {
    while (entry.has_parent_path() && is_missing(entry.parent_path())) entry = entry.parent_path();
    works = ::mkdir(entry.c_str(), 0700) == 0 && ::rmdir(entry.c_str()) == 0;
  } else {
    const int fd =
        ::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666);
    works = fd >= 0 && ::close(fd) == 0;
  }
  return works ? "" : "cannot open " + file + ": " + std::strerror(errno) + " (log.file)";
}

}  // namespace

void ReloadReader::read(const std::string& config_file, config::LogSettings log, bool reopens_log,
                        std::vector<common::ListeningSockets::Entry> sockets,
                        std::set<std::string> started_pools,
                        const std::function<void(const ReloadFiles&)>& done) {
  const bool has_begun = thread_.run([config_file, log = std::move(log), reopens_log,
                                      sockets = std::move(sockets),
                                      started = std::move(started_pools), done] {
    if (reopens_log) common::open_log(log);
    ConfigSources sources;
    const auto files =
        std::make_shared<ReloadFiles>(ReloadFiles{load_and_record(config_file, sources), {}});
    files->sources = std::move(sources);
    if (files->loaded.ok()) {
      const config::Settings& wanted = files->loaded.value().settings;
      if (!(wanted.log == log)) files->log_problem = problem_with_log_file(wanted.log.file);
      files->listen_hosts = resolve_new_sockets(wanted, sockets);
      files->first_starts = control::check_first_starts(wanted, started, /*may_have_served=*/false);
    }
    return [files, done] { done(*files); };
  });
  if (!has_begun) done({config::unreadable_file(config_file, "the system has no thread left"), {}});
}

}  // namespace quorate::process
