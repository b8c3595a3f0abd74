#include "proxy/config/substitution.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/config/checks/own_member.h"

namespace quorate::config {
namespace {

using base::Failure;
using Found = base::Result<std::string, std::string>;

constexpr std::string_view kFileReference = "file:";
constexpr size_t kLargestSecret = 65536;
constexpr size_t kLargestPemFile = size_t{4} << 20;

bool is_variable_name(std::string_view name) {
  const auto is_allowed = [](char c) { return base::is_name_character(c) && c != '-'; };
  return !name.empty() && !base::is_digit(name[0]) && std::ranges::all_of(name, is_allowed);
}

Found value_of_variable(const std::string& name, const Environment& environment) {
  if (!is_variable_name(name)) {
    return Failure{"${env:NAME} takes the name of an environment variable, not \"" + name + "\""};
  }
  auto value = environment.variable(name);
  if (!value) return Failure{"the environment variable " + name + " is not set"};
  return std::move(*value);
}

Found content_of_file(const std::string& path, const Environment& environment) {
  if (!path.starts_with('/')) {
    return Failure{std::string("${file:…} takes a path that begins with \"/\"")};
  }
  auto content = environment.file(path);
  if (!content) return Failure{"cannot read " + path + ": " + content.error()};
  std::string text = std::move(content).value();
  if (text.ends_with('\n')) text.pop_back();
  if (text.ends_with('\r')) text.pop_back();
  return text;
}

// `reference` is the text between "${" and "}".
Found resolve(std::string_view reference, const Environment& environment) {
  constexpr std::string_view kVariable = "env:";
  if (reference.starts_with(kVariable)) {
    return value_of_variable(std::string(reference.substr(kVariable.size())), environment);
  }
  if (reference.starts_with(kFileReference)) {
    return content_of_file(std::string(reference.substr(kFileReference.size())), environment);
  }
  return Failure{
      std::string("\"${\" begins ${env:NAME} or ${file:/path}; write \"$${\" for a plain \"${\"")};
}

bool is_readable_by_all(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const auto allows = [&error](const fs::path& entry, fs::perms right) {
    return (fs::status(entry, error).permissions() & right) != fs::perms::none && !error;
  };
  fs::path entry = fs::canonical(path, error);
  if (error || !allows(entry, fs::perms::others_read)) return false;
  while (entry.has_relative_path()) {
    entry = entry.parent_path();
    if (!allows(entry, fs::perms::others_exec)) return false;
  }
  return true;
}

/// Kubernetes mounts folders with the mode 0777, but read-only.
bool may_all_write(const std::filesystem::path& path) {
  struct stat status{};
  struct statvfs mount{};
  if (::stat(path.c_str(), &status) != 0 || (status.st_mode & S_IWOTH) == 0) return false;
  // In a folder with the sticky bit, only the owner may replace a file.
  const bool is_open =
      S_ISDIR(status.st_mode) ? (status.st_mode & S_ISVTX) == 0 : S_ISREG(status.st_mode);
  return is_open && !(::statvfs(path.c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0);
}

bool is_writable_by_all(const std::string& path) {
  std::error_code error;
  for (std::filesystem::path part :
       {std::filesystem::absolute(path, error), std::filesystem::canonical(path, error)}) {
    for (; part.has_relative_path(); part = part.parent_path()) {
      if (may_all_write(part)) return true;
    }
  }
  return false;
}

}  // namespace

void set_dumpable(bool is_dumpable) { ::prctl(PR_SET_DUMPABLE, is_dumpable ? 1L : 0L, 0L, 0L, 0L); }

std::string writable_file_warning(const std::string& path) {
  return "every user of this machine can change or replace " + path +
         "; use chmod o-w on the file and on the folders above it that lack the sticky bit";
}

base::Result<Substituted, std::string> substitute(std::string_view text,
                                                  const Environment& environment) {
  Substituted result;
  while (!text.empty()) {
    if (text.starts_with("$${")) {
      result.text += "${";
      text.remove_prefix(3);
    } else if (text.starts_with("${")) {
      const size_t end = text.find('}');
      if (end == std::string_view::npos) return Failure{std::string("\"${\" has no \"}\"")};
      const std::string_view reference = text.substr(2, end - 2);
      auto value = resolve(reference, environment);
      if (!value) return Failure{value.error()};
      if (reference.starts_with(kFileReference))
        result.files.emplace_back(reference.substr(kFileReference.size()));
      result.text += value.value();
      result.secret = true;
      text.remove_prefix(end + 1);
    } else {
      result.text += text[0];
      text.remove_prefix(1);
    }
  }
  return result;
}

Found read_file(const std::string& path, size_t limit) {
  const auto why = [] { return std::string(std::strerror(errno)); };
  // Opening a FIFO without a writer must not block. A FIFO with a writer is read to its end.
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0) return Failure{why()};
  ::fcntl(descriptor, F_SETFL, O_RDONLY);
  std::string content;
  std::string error;
  std::array<char, 16384> buffer;
  while (error.empty()) {
    const ssize_t count = ::read(descriptor, buffer.data(), buffer.size());
    if (count == 0) break;
    if (count < 0) {
      if (errno != EINTR) error = why();
      continue;
    }
    content.append(buffer.data(), static_cast<size_t>(count));
    if (content.size() > limit) error = "larger than " + std::to_string(limit) + " bytes";
  }
  ::close(descriptor);
  if (!error.empty()) return Failure{std::move(error)};
  return content;
}

Environment process_environment() {
  Environment environment = environment_without_certificates();
  environment.pem_file = [](const std::string& path) -> base::Result<PemFile, std::string> {
    auto content = read_file(path, kLargestPemFile);
    if (!content) return Failure{content.error()};
    return PemFile{std::move(content).value(), is_readable_by_all(path)};
  };
  environment.now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return environment;
}

Environment environment_without_certificates() {
  Environment environment;
  environment.variable = [](const std::string& name) -> std::optional<std::string> {
    const char* value = std::getenv(name.c_str());
    if (value == nullptr) return std::nullopt;
    return std::string(value);
  };
  environment.file = [](const std::string& path) { return read_file(path, kLargestSecret); };
  environment.is_writable_by_all = is_writable_by_all;
  environment.is_own_host = is_own_host;
  environment.forbid_core_dumps = [] { set_dumpable(false); };
  return environment;
}

}  // namespace quorate::config
