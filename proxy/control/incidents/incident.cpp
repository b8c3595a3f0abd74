#include "proxy/control/incidents/incident.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "consensus/base/format.h"
#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

constexpr std::array<IncidentKindNames, kIncidentKinds> kKindWords = {{
    {"unavailable", "pool refuses writes", "pool accepts writes again"},
    {"not_served", "pool is not served", "pool is served"},
    {"writes_refused", "servers refuse writes", "servers refuse no more writes"},
    {"min_copies", "too few copies for writes", "enough copies for writes"},
    {"prefix_refused", "prefix is refused", "prefix is served again"},
    {"discovery", "discovery failed", "discovery works again"},
    {"one_copy", "only one copy", "second copy in sync"},
    {"fewer_copies", "pool lacks copies", "pool has all copies again"},
    {"damage", "backend has damaged data", "damage is repaired"},
    {"gc_lags", "garbage collection lags", "garbage collection has caught up"},
    {"server_setup", "servers are not set up for the pool", "servers are set up for the pool"},
    {"silent", "pool waits for a backend", "pool waits no longer"},
    {"backends_out", "pool lacks backends", "pool lacks no more backends"},
    {"key_locked", "key stays locked", "no key stays locked"},
    {"script_refused", "script is refused", "scripts are allowed again"},
    {"owner_unreachable", "slot owner is unreachable", "slot owners are reachable again"},
    {"commands_fail", "commands fail", "commands succeed again"},
    {"slow", "pool is slow", "pool is no longer slow"},
    {"migration", "migration is stuck", "migration is no longer stuck"},
    {"save", "server cannot save", "no step waits for a failed save"},
    {"deletes_kept", "deletes are kept for a server", "no more deletes are kept"},
    {"orphans", "pool has orphaned keys", "orphaned keys are no longer reported"},
    {"encryption_key_missing", "encryption key is missing", "encryption key is no longer missing"},
    {"encryption_not_applied", "encryption is not applied", "encryption is applied"},
    {"decode_errors", "values cannot be decoded", "no more decode errors"},
    {"rollout", "rollout is stuck", "rollout is no longer stuck"},
    {"unleased_fills", "writes without a miss store nothing", "no more writes without a miss"},
    {"short_fills", "fills are kept only briefly", "fills are kept again"},
    {"near_cache_off", "near cache is off", "near cache is no longer off"},
    {"mark_changed", "mark keeps changing", "mark no longer changes"},
    {"connection_limit", "servers are near their connection limit",
     "servers have room for connections"},
    {"refusals", "commands keep being refused", "commands are no longer refused"},
    {"loss", "loss is not acknowledged", "loss is no longer reported"},
    {"no_leader", "majority lost", "majority regained"},
    {"disk_stalled", "disk is stalled", "disk is no longer stalled"},
    {"overloaded", "host is overloaded", "host is no longer overloaded"},
    {"no_descriptors", "no file descriptor is left", "file descriptors are free again"},
    {"outdated", "proxy is outdated", "proxy is no longer outdated"},
    {"stopped", "member stopped", "member runs again"},
    {"removed", "member was removed", "member is in the cluster again"},
    {"link_down", "link between members is down", "link between members is up again"},
    {"member_down", "member down", "member no longer down"},
    {"proxy_impaired", "another proxy is impaired", "proxy is no longer impaired"},
    {"pool_missing", "voter lacks a pool", "voter lacks no pool"},
    {"drift", "file differs from the running pools", "file is applied"},
    {"renewal", "renewal fails", "renewal no longer fails"},
    {"certificate", "certificate expired", "certificate renewed"},
}};

constexpr uint64_t kDayMs = 86'400'000;

std::string since_text(uint64_t since_ms, uint64_t now_ms) {
  const uint64_t length = elapsed_ms(since_ms, now_ms);
  if (length >= kDayMs) return "for " + base::format_duration_ms(length);
  const uint64_t second = since_ms % kDayMs / 1000;
  return fmt::format("since {:02}:{:02}:{:02} UTC", second / 3600, second / 60 % 60, second % 60);
}

}  // namespace

const IncidentKindNames& names_of(IncidentKind kind) {
  return kKindWords.at(static_cast<size_t>(kind));
}

const char* to_string(Severity severity) {
  return severity == Severity::kDown ? "down" : "degraded";
}

std::string Incident::id() const {
  const std::string& owner = pool.empty() ? member : pool;
  return fmt::format("{}{}{}", names_of(kind).name, owner.empty() ? "" : ":", owner);
}

std::string Incident::subject() const {
  if (!pool.empty()) return pool;
  if (!member.empty()) return "member " + member;
  return kind == IncidentKind::kNoLeader ? "the cluster" : "this proxy";
}

std::string Incident::sentence() const { return fmt::format("{} {}: {}", subject(), what, why); }

std::string Incident::next() const { return command.empty() ? advice : advice + ": " + command; }

const char* IncidentList::state() const {
  return active.empty() ? "well" : to_string(active.front().severity);
}

std::string IncidentList::headline(uint64_t now_ms) const {
  if (active.empty()) return "All is well";
  const Incident& worst = active.front();
  const size_t others = active.size() - 1;
  return fmt::format("{} {} {}: {}{}", worst.subject(), worst.what,
                     since_text(worst.since_ms, now_ms), worst.why,
                     others == 0 ? "" : " (and " + base::counted(others, "more incident") + ")");
}

const Incident* IncidentList::worst_of(std::string_view pool) const {
  const auto found = std::ranges::find(active, pool, &Incident::pool);
  return found != active.end() ? &*found : nullptr;
}

std::map<std::string, std::string> IncidentList::by_pool() const {
  std::map<std::string, std::string> worst;
  for (const Incident& one : active) {
    if (one.pool.empty()) continue;
    worst.try_emplace(one.pool, fmt::format("{}: {}", to_string(one.severity), one.sentence()));
  }
  return worst;
}

std::vector<std::string> readiness_lines(const IncidentList& incidents) {
  std::vector<std::string> lines;
  for (const Incident& incident : incidents.active) {
    lines.push_back((incident.pool.empty() ? "[!]" : "[!]pool ") + incident.sentence());
    for (const std::string& detail : incident.details) lines.push_back("   " + detail);
  }
  return lines;
}

std::string render_incident_metrics(const IncidentList& incidents,
                                    const std::vector<std::string>& pools) {
  MetricsPage page;
  const auto sample_kinds = [&](const std::string& pool, const std::string& labels) {
    for (size_t number = 0; number < kIncidentKinds; ++number) {
      const auto kind = static_cast<IncidentKind>(number);
      if (is_of_pool(kind) == pool.empty()) continue;
      page.sample(fmt::format("{}kind=\"{}\"", labels, names_of(kind).name),
                  std::ranges::count_if(incidents.active, [&](const Incident& one) {
                    return one.kind == kind && one.pool == pool;
                  }));
    }
  };
  page.family("quorate_pool_down", "1 while the pool refuses some or all commands.");
  for (const std::string& pool : pools) {
    const Incident* worst = incidents.worst_of(pool);
    page.sample(pool_label(pool), worst != nullptr && worst->severity == Severity::kDown ? 1 : 0);
  }
  page.family("quorate_pool_incident", "1 while the pool has an incident of this kind.");
  for (const std::string& pool : pools) sample_kinds(pool, pool_label(pool) + ",");
  page.family("quorate_cluster_incidents", "Incidents of the cluster that last now.");
  sample_kinds({}, {});
  return page.take();
}

}  // namespace quorate::control
