// BackupStore: the place of scheduled backups. It is a local folder, or a path that the program
// rclone reaches, such as a bucket of S3. Errors throw an Error.
#pragma once

#include <string>
#include <vector>

#include "proxy/cli/backup/command_run.h"

namespace quorate::backup {

class BackupStore {
 public:
  /// REQUIRES: `run` outlives the store.
  explicit BackupStore(CommandRun& run);
  BackupStore(const BackupStore&) = delete;
  BackupStore& operator=(const BackupStore&) = delete;
  ~BackupStore();

  /// Returns where a file of this name is written and read on this machine.
  std::string local_path(const std::string& name) const;
  /// Returns the place of the file in the store.
  std::string stored_path(const std::string& name) const;
  bool is_remote() const { return !run_.options.rclone.empty(); }

  /// Uploads the backup at local_path(), downloads it, and compares the checksums. If that fails,
  /// tries to delete the upload. REQUIRES: is_remote().
  void upload(const std::string& name);
  /// Makes the file readable at local_path().
  void fetch(const std::string& name);
  /// Returns the names of the files, without those in subfolders.
  std::vector<std::string> list();
  /// A file that a concurrent job has deleted is no error.
  void remove(const std::string& name);

 private:
  /// Returns what rclone has printed.
  std::string rclone(Words arguments);

  CommandRun& run_;
  std::string scratch_;  // a temporary folder, if the store is remote
};

}  // namespace quorate::backup
