#include "proxy/cli/backup/retention.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <format>
#include <functional>
#include <string_view>

namespace quorate::backup {

namespace {

/// In a shape, # is a digit and ? is any character.
constexpr std::string_view kTimeShape = "########T######.###Z";
constexpr std::string_view kPartialShape = ".partial-??????";

bool has_shape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(text, shape, [](char given, char wanted) {
    return wanted == '#' ? given >= '0' && given <= '9' : wanted == '?' || given == wanted;
  });
}

bool is_partial_before(const std::string& file, const BackupName& limit) {
  const std::string start = limit.series + "-";
  return file.starts_with(start) && file < limit.stem() &&
         has_shape(file.substr(start.size()), std::string(kTimeShape).append(kPartialShape));
}

}  // namespace

std::string series_of(const admin::ClusterReply& cluster, const std::string& pool) {
  constexpr size_t kDigitsOfId = 8;
  return fmt::format(
      "{}-{}-{}", cluster.is_alone() ? "quorate" : cluster.name, pool,
      cluster.cluster_id.empty() ? "unknown" : cluster.cluster_id.substr(0, kDigitsOfId));
}

std::string backup_time(int64_t unix_ms) {
  return std::format("{:%Y%m%dT%H%M%S}Z",
                     std::chrono::sys_time(std::chrono::milliseconds(unix_ms)));
}

std::optional<BackupName> parse_backup_name(const std::string& file) {
  const size_t dash = file.rfind('-');
  if (dash == std::string::npos || dash <= kTimeShape.size()) return std::nullopt;
  const size_t time = dash - kTimeShape.size();
  BackupName name{file.substr(0, time - 1), file.substr(time, kTimeShape.size())};
  std::from_chars(file.data() + dash + 1, file.data() + file.size(), name.keys);
  if (!has_shape(name.time, kTimeShape) || name.text() != file) return std::nullopt;
  return name;
}

RetentionPlan plan_retention(std::vector<std::string> files, const BackupName& verified,
                             const Retention& retention, const std::string& abandoned_before) {
  RetentionPlan plan;
  if (retention.keep == 0) return plan;
  std::ranges::sort(files, std::greater());
  std::vector<BackupName> earlier;  // the newest first
  for (const std::string& file : files) {
    if (is_partial_before(file, {verified.series, abandoned_before})) plan.expired.push_back(file);
    const auto name = parse_backup_name(file);
    if (name && name->series == verified.series && name->time < verified.time)
      earlier.push_back(*name);
  }
  uint32_t kept = 1;
  for (auto one = earlier.begin(); one != earlier.end(); ++one) {
    if (kept < retention.keep) {
      const auto dwarfs = [&](const BackupName& other) { return other.keys > 2 * one->keys; };
      const bool is_of_loss = dwarfs(verified) && std::any_of(one, earlier.end(), dwarfs);
      if (!is_of_loss) ++kept;
      continue;
    }
    const bool is_larger = one->keys > 2 * verified.keys && !retention.allows_shrinking;
    (is_larger ? plan.larger : plan.expired).push_back(one->text());
  }
  std::ranges::sort(plan.expired);
  return plan;
}

std::optional<std::string> reason_to_keep_all(const std::vector<admin::StatusReply>& statuses,
                                              const std::string& series, const std::string& pool) {
  bool has_leader = false;
  for (const admin::StatusReply& status : statuses) {
    const auto found = std::ranges::find(status.pools, pool, &admin::PoolReply::name);
    if (found == status.pools.end()) continue;
    if (found->failovers && found->failovers->unacknowledged != 0)
      return "pool " + pool + " has an unacknowledged loss; see quorate status";
    // The map of any other member may lack the newest loss.
    const admin::ClusterReply& cluster = status.cluster;
    if (!cluster.is_leader || cluster.behind.value_or(0) != 0) continue;
    if (cluster.cluster_version.value_or(0) < 4)
      return "before cluster version 4, a loss is no incident; see quorate member list";
    if (cluster.cluster_id.empty() || series_of(cluster, pool) != series) continue;
    for (const admin::IncidentReply& incident : status.incidents.active) {
      if (incident.pool == pool && incident.severity == admin::ServiceState::kDown)
        return "pool " + pool + " is down, so a loss may not be recorded yet";
    }
    has_leader = true;
  }
  if (has_leader) return std::nullopt;
  return "the cluster's leader does not answer, so a loss cannot be ruled out";
}

}  // namespace quorate::backup
