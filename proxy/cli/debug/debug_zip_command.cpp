#include "proxy/cli/debug/debug_zip_command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <minizip/zip.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <ctime>
#include <format>
#include <functional>
#include <future>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/load.h"
#include "proxy/config/print.h"
#include "proxy/config/substitution.h"
#include "proxy/exit_code.h"
#include "proxy/version.h"

namespace quorate::cli {

namespace {

using DebugText = base::Result<std::string, std::string>;

struct ZipEntry {
  std::string name;
  std::string content;
};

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

/// Returns false, and sets errno, if it fails.
bool fill_zip(const std::string& path, const std::vector<ZipEntry>& entries) {
  zipFile archive = zipOpen64(path.c_str(), APPEND_STATUS_CREATE);
  if (archive == nullptr) return false;
  const bool has_all = std::ranges::all_of(
      entries, [archive](const ZipEntry& entry) { return add_to_zip(archive, entry); });
  return zipClose(archive, nullptr) == ZIP_OK && has_all;
}

/// Returns an error message, or "" on success. minizip seeks in its file, and a pipe cannot do
/// that.
std::string print_zip(const std::vector<ZipEntry>& entries, std::ostream& out) {
  const int memory = ::memfd_create("zip", MFD_CLOEXEC);
  if (memory < 0) return std::strerror(errno);
  const std::string path = fmt::format("/proc/self/fd/{}", memory);
  const DebugText bytes = fill_zip(path, entries)
                              ? config::read_file(path, SIZE_MAX)
                              : DebugText(base::Failure{std::string(std::strerror(errno))});
  ::close(memory);
  if (!bytes.ok()) return bytes.error();
  std::signal(SIGPIPE, SIG_IGN);
  return out << bytes.value() << std::flush ? "" : std::strerror(errno);
}

/// Returns an error message, or "" on success. Creates a file that only its owner can read, and
/// never replaces one.
std::string write_zip(const std::string& path, const std::vector<ZipEntry>& entries) {
  const int created = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (created < 0) return std::strerror(errno);
  ::close(created);
  if (fill_zip(path, entries)) return {};
  std::string why = std::strerror(errno);
  ::unlink(path.c_str());
  return why;
}

struct DebugPart {
  const char* name;
  const char* path;
  const char* content;
  /// Without the token no route names a key, so only the routes that need the token get it.
  bool needs_token = false;
};

constexpr DebugPart kDebugParts[] = {
    {"readyz.txt", "/readyz?verbose", "what is wrong, in words; read this first"},
    {"status.json", "/api/v1/status", "incidents, pools, backends, versions of proxy and servers"},
    {"members.json", "/api/v1/members", "the members and their releases, as the leader sees them"},
    {"timeline.json", "/api/v1/timeline", "what has happened, in order"},
    {"top.json", "/api/v1/top", "rates, errors and latency by backend and command"},
    {"history.json", "/api/v1/history", "requests, errors and p99 of the last ten minutes"},
    {"slowlog.json", "/api/v1/slowlog", "the latest slow commands, without keys and clients"},
    {"metrics.txt", "/metrics", "all metrics"},
    {"ring.json", "/api/v1/ring", "the placement of each pool"},
    {"pools.toml", "/api/v1/export", "the agreed pools"},
    {"config.toml", "/api/v1/config", "the running configuration", true},
    {"limits.txt", "/api/v1/limits", "limits and load of the process and its machine", true},
};

DebugText fetch_debug_part(const DebugZipOptions& options, const DebugPart& part) {
  AdminAnswer answer = part.needs_token
                           ? admin_get_with_token(options.admin, part.path, options.timeout)
                           : admin_get(options.admin, part.path, options.timeout);
  if (!answer.has_reply())
    return base::Failure{answer.problem.substr(0, answer.problem.find('\n'))};
  const bool is_not_ready = answer.status == 503;
  if (answer.status != 200 && !is_not_ready) {
    return base::Failure{fmt::format("the proxy answered {}", answer.status)};
  }
  if (!answer.text.starts_with('{')) return std::move(answer.text);
  return common::write_json(common::RawJson{answer.text}, 1) + "\n";
}

/// Returns the file's settings, or only the places of its errors, whose texts may quote a secret.
std::string settings_in_file(const std::string& file) {
  const auto loaded = config::load_file(file, config::environment_without_certificates());
  if (loaded.ok()) return config::to_toml(loaded.value().settings);
  std::string text;
  for (const config::Diagnostic& one : loaded.error()) {
    if (one.severity != config::Severity::kError) continue;
    text += one.line == 0 ? "# " + one.message + "\n"
                          : fmt::format("# an error in line {}\n", one.line);
  }
  return text;
}

}  // namespace

int run_debug_zip(const DebugZipOptions& options, std::ostream& out, std::ostream& err) {
  const bool is_streamed = options.file == kStandardStream;
  if (is_streamed && is_terminal(STDOUT_FILENO)) {
    err << "quorate: " << kNotToTerminal << "\n";
    return kExitUsage;
  }
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  const std::string folder = std::format("quorate-debug-{:%Y%m%dT%H%M%SZ}", now);
  // The parts are asked for together, so that a frozen proxy costs one timeout.
  std::vector<std::future<DebugText>> asked;
  for (const DebugPart& part : kDebugParts) {
    asked.push_back(
        std::async(std::launch::async, fetch_debug_part, std::cref(options), std::cref(part)));
  }
  std::string index = std::format(
      "The proxy at {} on {:%F %T} UTC, collected by quorate {}.\n"
      "Secrets, keys, values, the names of clients and the log are left out.\n\n",
      options.admin, now, kVersion);
  std::vector<ZipEntry> entries;
  size_t missing = 0;
  for (size_t i = 0; i < asked.size(); ++i) {
    const DebugPart& part = kDebugParts[i];
    DebugText text = asked[i].get();
    if (text.ok()) {
      index += fmt::format("{:17} {}\n", part.name, part.content);
      entries.push_back({folder + "/" + part.name, std::move(text).value()});
      continue;
    }
    ++missing;
    index += fmt::format("{:17} MISSING: {}\n", part.name, text.error());
    err << "warning: no " << part.name << ": " << text.error() << "\n";
    if (std::string_view(part.name) != "config.toml") continue;
    index += fmt::format("{:17} the settings in {} on this host\n", "config-file.toml",
                         options.config_file);
    entries.push_back({folder + "/config-file.toml", settings_in_file(options.config_file)});
  }
  entries.insert(entries.begin(), {folder + "/README.txt", std::move(index)});
  const std::string file = options.file.empty() ? folder + ".zip" : options.file;
  const std::string why = is_streamed ? print_zip(entries, out) : write_zip(file, entries);
  if (!why.empty()) {
    err << "quorate: cannot write " << (is_streamed ? "to standard output" : file) << ": " << why
        << "\n";
    return kExitFailed;
  }
  if (!is_streamed) out << file << "\n";
  err << "collected " << asked.size() - missing << " of " << asked.size() << " parts\n";
  return missing == 0 ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
