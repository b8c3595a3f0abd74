#include "proxy/cli/backup/backup_store.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <system_error>
#include <thread>
#include <utility>

#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/file.h"
#include "proxy/cli/backup/standard_streams.h"
#include "proxy/cli/child.h"

namespace quorate::backup {

namespace {

void remove_local_file(const std::string& path) {
  std::error_code error;
  std::filesystem::remove(path, error);
  if (error) throw Error(path + ": " + error.message());
}

/// Returns true for a connection string of rclone, as in `:s3,secret_access_key=word:bucket`.
bool has_parameters(const std::string& path) {
  const std::string remote = path.substr(0, path.find_first_of(":/", 1));
  return remote.find('=', remote.find(',')) != std::string::npos;
}

}  // namespace

BackupStore::BackupStore(CommandRun& run) : run_(run) {
  if (has_parameters(run_.options.store)) {
    throw Error(
        "the remote has parameters, which may be secrets, and the log and `ps` would show them. "
        "Put them into rclone.conf, or into variables such as RCLONE_S3_ENDPOINT");
  }
  if (!is_remote()) return;
  scratch_ = scratch_path() + "-XXXXXX";
  if (::mkdtemp(scratch_.data()) == nullptr)
    throw Error(scratch_ + ": " + std::generic_category().message(errno));
}

BackupStore::~BackupStore() {
  std::error_code ignored;
  if (!scratch_.empty()) std::filesystem::remove_all(scratch_, ignored);
}

std::string BackupStore::local_path(const std::string& name) const {
  return is_remote() ? scratch_ + "/" + name : stored_path(name);
}

std::string BackupStore::stored_path(const std::string& name) const {
  const std::string& store = run_.options.store;
  return store + (store.ends_with('/') || store.ends_with(':') ? "" : "/") + name;
}

void BackupStore::upload(const std::string& name) {
  const std::string path = local_path(name);
  const std::string checksum = ArchiveReader(path, run_.retry_policy).checksum();
  try {
    rclone({"copyto", "--", path, stored_path(name)});
    remove_local_file(path);
    fetch(name);
    if (ArchiveReader(path, run_.retry_policy).checksum() != checksum)
      throw Error(stored_path(name) + " differs from the uploaded file");
  } catch (const Error&) {
    run_.signals.tolerate_no_more();
    try {
      remove(name);
    } catch (const Error&) {
      run_.progress.note("warning: " + stored_path(name) + " may exist, and is not verified");
    }
    throw;
  }
}

void BackupStore::fetch(const std::string& name) {
  if (is_remote()) rclone({"copyto", "--", stored_path(name), local_path(name)});
}

std::vector<std::string> BackupStore::list() {
  std::vector<std::string> names;
  if (is_remote()) {
    std::istringstream lines(rclone({"lsf", "--quiet", "--files-only", "--", run_.options.store}));
    for (std::string line; std::getline(lines, line);) names.push_back(line);
    return names;
  }
  std::error_code error;
  for (std::filesystem::directory_iterator entry(run_.options.store, error), end;
       !error && entry != end; entry.increment(error)) {
    std::error_code gone;
    if (is_regular_file(entry->symlink_status(gone))) names.push_back(entry->path().filename());
  }
  if (error) throw Error(run_.options.store + ": " + error.message());
  return names;
}

void BackupStore::remove(const std::string& name) {
  if (!is_remote()) return remove_local_file(stored_path(name));
  try {
    rclone({"deletefile", "--", stored_path(name)});
  } catch (const Error&) {
    if (std::ranges::contains(list(), name)) throw;
  }
}

std::string BackupStore::rclone(Words arguments) {
  constexpr std::chrono::milliseconds kBetweenChecks{10};
  const std::string output = scratch_ + "/rclone.out";
  remove_local_file(output);
  arguments.insert(arguments.begin(), run_.options.rclone);
  auto started = cli::Child::start(arguments, output);
  if (!started.ok()) throw Error(started.error());
  cli::Child child = std::move(started).value();
  for (; child.runs(); std::this_thread::sleep_for(kBetweenChecks)) run_.retry_policy.check();
  std::string text = File(output, File::Mode::kRead).read(0, SIZE_MAX);
  if (child.has_succeeded()) return text;
  throw Error("rclone " + arguments[1] + " has failed:\n" +
              text.substr(0, text.find_last_not_of('\n') + 1));
}

}  // namespace quorate::backup
