// Expands ${env:NAME} and ${file:/path} in string values. Expansion runs after parsing, so the
// inserted text never becomes syntax. The inserted text is not expanded again.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"

namespace quorate::config {

struct PemFile {
  std::string content;
  bool is_public = false;  ///< every user of the machine may read it
};

/// The variables and files that a configuration may refer to.
struct Environment {
  /// Returns the value of a variable, or nothing if it is not set.
  std::function<std::optional<std::string>(const std::string& name)> variable;
  /// Returns the content of a file, or an error such as "No such file or directory".
  std::function<base::Result<std::string, std::string>(const std::string& path)> file;
  /// The same for a certificate or a key. If this function is not set, load() makes no Profile.
  std::function<base::Result<PemFile, std::string>(const std::string& path)> pem_file;
  /// Returns true if every user of the machine may change or replace the file. May be unset.
  std::function<bool(const std::string& path)> is_writable_by_all{};
  /// Returns true if the host, a name or an IP address, belongs to this machine. May be unset.
  std::function<bool(const std::string& host)> is_own_host{};
  /// load() calls this if it has read keys that no core dump may have. May be unset.
  std::function<void()> forbid_core_dumps{};
  std::chrono::sys_seconds now{};  ///< for the dates of certificates
  /// The fingerprints of profiles that are in use already. Their dates are not checked again.
  std::set<std::string> running_profiles{};
};

/// Returns the real environment of this process.
Environment process_environment();
/// The same for a command that makes no TLS connection. It works for a user who may not read the
/// keys, and after a certificate has expired.
Environment environment_without_certificates();

/// Allows or forbids core dumps of this process. A process that is not dumpable also keeps the
/// other processes of its user from reading its memory. exec() makes it dumpable again.
void set_dumpable(bool is_dumpable);

/// Returns the warning about a file for which Environment::is_writable_by_all() is true.
std::string writable_file_warning(const std::string& path);

/// Returns the content of a file, or an error. A file above `limit` bytes is an error.
base::Result<std::string, std::string> read_file(const std::string& path, size_t limit);

struct Substituted {
  std::string text;
  bool secret = false;               ///< at least one reference was expanded
  std::vector<std::string> files{};  ///< the paths of its ${file:…}
};

/// Returns the expanded text, or an error that names the variable or file but never its content.
/// "$${" yields a plain "${". The last line break of a file is dropped.
base::Result<Substituted, std::string> substitute(std::string_view text,
                                                  const Environment& environment);

}  // namespace quorate::config
