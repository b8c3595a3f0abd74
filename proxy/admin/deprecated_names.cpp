#include "proxy/admin/deprecated_names.h"

#include <algorithm>
#include <utility>

#include "proxy/common/untrusted_json.h"

namespace quorate::admin {

namespace {

struct Renamed {
  std::string_view old_name;
  std::string_view name;
};

constexpr Renamed kRenamedMetrics[] = {
    {"quorate_group_applied_index", "quorate_cluster_applied_index"},
    {"quorate_group_behind_entries", "quorate_cluster_behind_entries"},
    {"quorate_group_epoch", "quorate_cluster_epoch"},
    {"quorate_group_in_touch", "quorate_cluster_has_leader"},
    {"quorate_group_rules_held", "quorate_cluster_version_held"},
    {"quorate_group_rules_version", "quorate_cluster_version"},
    {"quorate_member_known_rules_version", "quorate_member_known_cluster_version"},
};

/// Each is a field of "counts" in the status, and the metric quorate_replication_NAME_total.
constexpr Renamed kRenamedCounters[] = {
    {"depositions", "ownership_lost"},    {"failed_ends", "failed_outcomes"},
    {"first_touches", "owner_reads"},     {"forgotten_deletes", "tombstones_dropped"},
    {"late_installs", "late_fences"},     {"mended_keys", "repaired_keys"},
    {"self_bumps", "term_bumps"},         {"settlements", "reconciliations"},
    {"unknown_ends", "unknown_outcomes"},
};

struct RenamedField {
  std::string_view path;
  std::string_view parent;  ///< the keys that lead to the field; a list stands for all its elements
  Renamed field;
};

constexpr RenamedField kRenamedFields[] = {
    {"/api/v1/status", "cluster/", {"in_touch", "has_leader"}},
    {"/api/v1/status", "cluster/", {"leads", "is_leader"}},
    {"/api/v1/status", "cluster/", {"rules", "cluster_version"}},
    {"/api/v1/status", "cluster/", {"known_rules", "known_cluster_version"}},
    {"/api/v1/status", "cluster/", {"rules_wait_for", "version_waits_for"}},
    {"/api/v1/status", "pools/", {"rules", "settings"}},
    {"/api/v1/status", "pools/backends/", {"objection", "refusal"}},
    {"/api/v1/members", "", {"rules", "cluster_version"}},
    {"/api/v1/members", "", {"rules_wait_for", "version_waits_for"}},
    {"/api/v1/members", "members/", {"known_rules", "known_cluster_version"}},
    {"/api/v1/orphans", "", {"drop", "delete"}},
    {"/api/v1/orphans", "servers/", {"strays", "orphans"}},
};

void append_old_metric(std::string_view page, const std::string& old_name, const std::string& name,
                       std::string& out) {
  const size_t begin = page.find("# TYPE " + name + " ");
  if (begin == std::string_view::npos) return;
  out += "# HELP " + old_name + " Deprecated: use " + name + ".\n";
  // The line with the type and the samples end where the next metric begins.
  std::string_view lines = page.substr(begin, page.find("\n# HELP ", begin) - begin);
  while (!lines.empty()) {
    std::string line(lines.substr(0, lines.find('\n')));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    out += line.replace(line.find(name), name.size(), old_name) + "\n";
  }
}

void add_other_name(nlohmann::ordered_json& json, std::string_view parent, const Renamed& field) {
  if (json.is_array()) {
    for (auto& element : json) add_other_name(element, parent, field);
    return;
  }
  if (!json.is_object()) return;
  if (!parent.empty()) {
    const size_t slash = parent.find('/');
    const auto child = json.find(std::string(parent.substr(0, slash)));
    if (child != json.end()) add_other_name(*child, parent.substr(slash + 1), field);
    return;
  }
  std::string present(field.name);
  std::string missing(field.old_name);
  if (!json.contains(present)) std::swap(present, missing);
  if (!json.contains(present)) return;
  auto value = json.at(present);  // a copy, because a new field moves the others
  json[missing] = std::move(value);
}

}  // namespace

std::string deprecated_metrics(std::string_view page) {
  std::string out;
  for (const Renamed& metric : kRenamedMetrics) {
    append_old_metric(page, std::string(metric.old_name), std::string(metric.name), out);
  }
  const auto metric_of = [](std::string_view counter) {
    return "quorate_replication_" + std::string(counter) + "_total";
  };
  for (const Renamed& counter : kRenamedCounters) {
    append_old_metric(page, metric_of(counter.old_name), metric_of(counter.name), out);
  }
  return out;
}

void add_other_names(std::string_view path, nlohmann::ordered_json& body) {
  if (path == kDeprecatedOrphansPath) path = "/api/v1/orphans";
  for (const RenamedField& one : kRenamedFields) {
    if (one.path == path) add_other_name(body, one.parent, one.field);
  }
  if (path != "/api/v1/status") return;
  for (const Renamed& counter : kRenamedCounters) {
    add_other_name(body, "pools/replication/counts/", counter);
  }
}

std::string with_other_names(std::string_view path, std::string body) {
  constexpr size_t kMaxFields = 256;
  auto json = common::parse_untrusted_json<nlohmann::ordered_json>(body, kMaxFields);
  if (!json.is_object()) return body;
  add_other_names(path, json);
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::admin
