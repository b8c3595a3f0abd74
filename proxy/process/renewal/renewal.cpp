#include "proxy/process/renewal/renewal.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <string_view>
#include <utility>

#include "backends/wire/acl.h"
#include "proxy/config/diff.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/plan/seed.h"

namespace quorate::process {

namespace {

/// Any string may come from a file. But an address, for example, moves keys when it changes.
bool is_credential(std::string_view path) {
  constexpr std::array kKeys{
      "user",    "password",  "users",  "sentinel_user", "sentinel_password", "encrypt_keys",
      "mac_key", "operators", "secret", "second_secret", "observer_secret",   "voter_key",
      "token"};
  return path.starts_with("tls.") || std::ranges::contains(kKeys, path.substr(path.rfind('.') + 1));
}

bool limits_default_user(const config::PoolSettings& pool) {
  if (!pool.password.empty()) return true;
  const auto list = wire::parse_acl_users(pool.users);
  if (!list) return false;
  const auto& users = list.value()->users;
  return pool.protocol == config::Protocol::kMemcached
             ? !users.empty()
             : std::ranges::contains(users, "default", &wire::AclUser::name);
}

/// REQUIRES: both settings come from the same text.
std::string refusal_for_renewal(const config::Settings& before, const config::Settings& after,
                                const cluster::ClusterMap& map) {
  for (const config::Change& change : config::diff(before, after)) {
    if (change.reload == config::Reload::kRestart)
      return change.path + " changes only at a restart";
    if (!is_credential(change.path)) return change.path + " changes only by quorate reload";
    if (!change.path.ends_with(".mac_key")) continue;
    if (auto why = control::refusal_for_reload(before, after, map)) return *why;
  }
  // The first half of an ACL file is a valid ACL file.
  for (size_t i = 0; i < before.pools.size(); ++i) {
    if (limits_default_user(before.pools[i]) && !limits_default_user(after.pools[i]))
      return "pool." + after.pools[i].name + ".users would let clients in without a login";
  }
  return control::refusal_for_policies(before, after, /*force=*/false).value_or("");
}

/// Returns the paths of the files that must change together.
std::vector<std::vector<std::string>> file_groups(const ConfigSources& sources) {
  std::vector<std::vector<std::string>> groups;
  const std::filesystem::path folder = std::filesystem::path(sources.file_name).parent_path();
  for (const auto& [path, file] : sources.files) {
    if (!file.is_pem) groups.push_back({path});
  }
  for (const config::TlsSettings& profile : sources.settings.tls) {
    groups.push_back({folder / profile.certificate, folder / profile.key, folder / profile.ca});
  }
  return groups;
}

}  // namespace

Renewal plan_renewal(const ConfigSources& running, const SourceFiles& fresh,
                     const cluster::ClusterMap& map, const config::Environment& environment) {
  Renewal renewal{running};
  const auto try_files = [&](SourceFiles files) -> std::string {
    if (files == renewal.sources.files) return {};
    ConfigSources next = renewal.sources;
    next.files = std::move(files);
    if (const auto loaded = load_sources(next, environment); !loaded) {
      const auto error = std::ranges::find(loaded.error(), config::Severity::kError,
                                           &config::Diagnostic::severity);
      return fmt::format("{}:{}: {}", next.file_name, error->line, error->message);
    }
    std::string why = refusal_for_renewal(running.settings, next.settings, map);
    if (why.empty()) renewal.sources = std::move(next);
    return why;
  };
  if (try_files(fresh).empty()) return renewal;
  for (const std::vector<std::string>& group : file_groups(running)) {
    SourceFiles files = renewal.sources.files;
    for (const std::string& path : group) {
      if (fresh.contains(path)) files[path] = fresh.at(path);
    }
    std::string why = try_files(std::move(files));
    if (!why.empty() && !std::ranges::contains(renewal.problems, why))
      renewal.problems.push_back(std::move(why));
  }
  return renewal;
}

}  // namespace quorate::process
