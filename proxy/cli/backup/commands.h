// The commands `quorate backup`, `restore`, `import redis` and `pool reencrypt`. They ask the admin
// port where a pool listens, and then work as its clients. Each returns the exit code.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/glob.h"
#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/tls_flags.h"

namespace quorate::backup {

struct LoginOptions {
  std::string user;
  std::string password_file;
  std::string default_password{};  ///< if neither the file nor the environment gives one
};

/// The keys that a command works on.
struct KeyPattern {
  std::optional<std::string> glob;  ///< as in SCAN … MATCH; without it, every key matches

  bool matches(std::string_view key) const { return !glob || wire::matches_glob(*glob, key); }
  /// Returns what follows "3 keys" in a report.
  std::string suffix() const { return glob ? " matching \"" + *glob + "\"" : ""; }
};

struct Options {
  std::string admin = cli::kDefaultAdmin;
  std::string pool;  ///< may be empty if the proxy has one pool
  LoginOptions login;
  base::Duration retry_for = std::chrono::seconds(30);
  bool is_terminal = false;
  std::string output;  ///< "json", or empty

  std::string file;
  bool allows_plaintext = false;
  bool replaces = false;
  KeyPattern pattern;
  bool skips_comparison = false;
  bool is_dry_run = false;
  bool skips_saves = false;          ///< only for run_reencrypt()
  std::optional<uint32_t> database;  ///< only this database is copied, into database 0

  std::string admins;  ///< the list from which `admin` was chosen
  std::string store;   ///< a folder, or a path of rclone
  std::string rclone;  ///< the program; empty for a folder
  uint32_t keep = 0;
  bool allows_shrinking = false;

  std::string source;
  LoginOptions source_login;
  cli::TlsFlags source_tls;
  bool is_once = false;
  size_t backlog_bytes = size_t{64} << 20;
};

int run_backup(const Options& options, std::ostream& out, std::ostream& err);
int run_restore(const Options& options, std::ostream& out, std::ostream& err);
/// Adds a backup to the store, verifies it there, and then deletes old ones (retention.h).
int run_backup_job(const Options& given, std::ostream& out, std::ostream& err);
/// Restores `file` from the store. Lists the backups if the store has no such file.
int run_restore_job(const Options& given, std::ostream& out, std::ostream& err);
int run_import(const Options& options, std::ostream& out, std::ostream& err);
/// Waits for the pool's rollout, rewrites its values, and records that in the cluster. It needs
/// only `admin`, `pool`, `login` and `skips_saves`.
int run_reencrypt(const Options& options, std::ostream& out, std::ostream& err);
/// Returns why a key of this type stops the change.
using TypeCheck =
    std::function<std::optional<std::string>(const std::string& key, std::string_view type)>;
/// Returns why run_reencrypt() could not log in, or use the keys with these prefixes. If `check` is
/// set, it gets all these keys, however long that takes.
std::optional<std::string> refusal_for_reencrypt(const Options& options,
                                                 const std::vector<std::string>& prefixes,
                                                 const TypeCheck& check);

}  // namespace quorate::backup
