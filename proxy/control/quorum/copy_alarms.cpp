#include "proxy/control/quorum/copy_alarms.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "consensus/base/bytes.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::control {

namespace {

constexpr base::Duration kReportPause = std::chrono::seconds(1);
/// A failure is cleared after this many reports that do not repeat it.
constexpr uint32_t kFailureReports = 3;
constexpr base::Duration kFailureLogPause = std::chrono::minutes(1);
constexpr size_t kVersionBytes = 32;
/// Limit of a note's text. A note consists of the header, the backend's serial and the text.
constexpr size_t kNoteTextBytes = 2048;
constexpr size_t kNoteTextOffset = relay::kForwardHeaderBytes + sizeof(uint32_t);

/// In place of a backend's serial: this bit and a pool's serial. The text is about a locked key.
constexpr uint32_t kNoteOfPool = 0x8000'0000;

/// From this version on, a NUL and the client data follow the text. An older member shows it all.
constexpr cluster::ClusterVersion kVersionOfClientData = 4;

std::string note_of(uint32_t subject, const base::Problem& failure,
                    const cluster::ClusterMap& map) {
  std::string note(kNoteTextOffset, '\0');
  base::store_u32(note.data() + relay::kForwardHeaderBytes, subject);
  note += failure.text;
  return map.cluster_version < kVersionOfClientData ? note : note + '\0' + failure.client_data;
}

base::Problem problem_in_note(std::string_view bytes) {
  const std::string text = base::printable(base::cut_at(bytes, '\0'), kNoteTextBytes);
  if (bytes.empty()) return base::Problem::of_any_release(text);
  return {text, base::printable(bytes, kNoteTextBytes)};
}

}  // namespace

bool CopyAlarms::wants_reports(base::Instant now) {
  if (now < next_reports_) return false;
  next_reports_ = base::kNever;
  return true;
}

CopyAlarms::EventBatch CopyAlarms::on_reports(const std::vector<relay::WorkerReport>& reports,
                                              const relay::ServingPlan& plan,
                                              const cluster::ClusterMap& map, base::Instant now) {
  next_reports_ = now + kReportPause;
  EventBatch news;
  std::erase_if(locked_keys_, [](const auto& one) { return one.second.reports_left == 0; });
  for (auto& [pool, locked] : locked_keys_) --locked.reports_left;
  std::map<cluster::BackendSerial, base::Problem> failures;
  for (const relay::WorkerReport& report : reports) {
    read_versions(report, plan);
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      if (pool.id >= plan.pools.size() || plan.pools[pool.id] == nullptr) continue;
      failures.insert(pool.sweep.copies.failures.begin(), pool.sweep.copies.failures.end());
      read_losses(report.worker, pool, plan.pools[pool.id]->name, news);
      const cluster::Pool* agreed = map.find_pool(plan.pools[pool.id]->name);
      if (agreed == nullptr || pool.alarms.locked_key.empty()) continue;
      locked_keys_[agreed->serial] = {pool.alarms.locked_key, kFailureReports};
      news.notes.push_back(
          note_of(kNoteOfPool | cluster::number(agreed->serial), pool.alarms.locked_key, map));
    }
  }
  for (const auto& [backend, failure] : failures) {
    servers_[backend].failure = failure;
    servers_[backend].reports_left = kFailureReports;
    news.notes.push_back(note_of(cluster::number(backend), failure, map));
  }
  std::erase_if(servers_, [&](const auto& one) { return !map.backends.contains(one.first); });
  for (auto& [backend, server] : servers_) {
    if (server.reports_left > 0) {
      --server.reports_left;
    } else {
      server.failure = {};
      server.next_log = {};
    }
    if (server.failure.empty() || now < server.next_log) continue;
    server.next_log = now + kFailureLogPause;
    news.failing.push_back(backend);
  }
  return news;
}

void CopyAlarms::read_versions(const relay::WorkerReport& report, const relay::ServingPlan& plan) {
  for (const relay::WorkerReport::Backend& backend : report.backends) {
    // A worker without a connection may still have the version from before a restart.
    if (backend.counters.connected == 0 || backend.server_version.empty()) continue;
    if (backend.id >= plan.backends.size() || plan.backends[backend.id] == nullptr) continue;
    servers_[plan.backends[backend.id]->serial].version =
        base::printable(backend.server_version, kVersionBytes);
  }
}

void CopyAlarms::read_losses(uint32_t worker, const relay::WorkerReport::Pool& pool,
                             const std::string& name, EventBatch& news) {
  const uint64_t total = pool.replication.lost_keys;
  const uint64_t logged = std::exchange(logged_losses_[{worker, pool.id}], total);
  if (total <= logged) return;
  const std::vector<std::string>& keys = pool.sweep.copies.lost_keys;
  const uint64_t named = std::min<uint64_t>(total - logged, keys.size());
  news.losses.push_back({.pool = name,
                         .keys = {keys.end() - static_cast<ptrdiff_t>(named), keys.end()},
                         .unnamed = total - logged - named});
}

bool CopyAlarms::take_note(std::string_view bytes, const cluster::ClusterMap& map) {
  if (bytes.size() < kNoteTextOffset) return false;
  if (bytes.find_first_not_of('\0') < relay::kForwardHeaderBytes) return false;
  const uint32_t subject = base::load_u32(bytes.data() + relay::kForwardHeaderBytes);
  base::Problem problem = problem_in_note(bytes.substr(kNoteTextOffset));
  if ((subject & kNoteOfPool) != 0) {
    const cluster::PoolSerial pool{subject & ~kNoteOfPool};
    if (map.pools.contains(pool)) locked_keys_[pool] = {std::move(problem), kFailureReports};
    return true;
  }
  const cluster::BackendSerial backend{subject};
  if (!map.backends.contains(backend)) return true;
  servers_[backend].failure = std::move(problem);
  servers_[backend].reports_left = kFailureReports;
  return true;
}

std::optional<base::Problem> CopyAlarms::failure_at(cluster::BackendSerial backend) const {
  const auto found = servers_.find(backend);
  if (found == servers_.end() || found->second.failure.empty()) return std::nullopt;
  return found->second.failure;
}

std::optional<base::Problem> CopyAlarms::failure_in(const cluster::ClusterMap& map,
                                                    cluster::PoolSerial pool) const {
  for (const auto& [serial, server] : servers_) {
    const auto backend = map.backends.find(serial);
    if (server.failure.empty() || backend == map.backends.end() || backend->second.pool != pool)
      continue;
    return base::Problem{
        "copies fail at " + backend->second.spec.address + ": " + server.failure.text,
        server.failure.client_data};
  }
  return std::nullopt;
}

std::map<std::string, base::Problem> CopyAlarms::locked_keys(const cluster::ClusterMap& map) const {
  std::map<std::string, base::Problem> by_name;
  for (const auto& [serial, locked] : locked_keys_) {
    const auto pool = map.pools.find(serial);
    if (pool != map.pools.end()) by_name[pool->second.spec.name] = locked.problem;
  }
  return by_name;
}

std::vector<std::string> CopyAlarms::warnings(const cluster::ClusterMap& map,
                                              const cluster::Pool& pool) const {
  const std::string prefix = "pool " + pool.spec.name + ": ";
  std::vector<std::string> lines;
  std::set<std::string_view> versions;
  std::string listed;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved) continue;
    const auto found = servers_.find(serial);
    if (found == servers_.end()) continue;
    const Server& server = found->second;
    if (!server.failure.empty()) {
      lines.push_back(prefix);
      lines.back().append("copies fail at ").append(backend.spec.address);
      lines.back().append(": ").append(server.failure.text);
    }
    if (server.version.empty()) continue;
    versions.insert(server.version);
    if (!listed.empty()) listed += ", ";
    listed.append(backend.spec.address).append(" runs ").append(server.version);
  }
  if (versions.size() > 1) lines.push_back(prefix + "server versions differ: " + listed);
  return lines;
}

}  // namespace quorate::control
