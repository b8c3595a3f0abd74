#include "proxy/control/migration/io/cache_copier.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <system_error>
#include <thread>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/key_batch.h"

namespace quorate::control {

namespace {

using NodeRole = MigrationRoutes::Node;

constexpr std::chrono::seconds kCacheTimeout{10};
constexpr std::chrono::milliseconds kBetweenWatches{500};
/// The smallest share of a memcached's memory holds about 8,000 marks or items of their size.
constexpr std::chrono::milliseconds kBetweenRefreshes{20};
/// The copy mark outlasts the listing of a large server, during which nobody renews it.
constexpr uint32_t kCopyMarkSeconds = 120;
constexpr size_t kItemsOfPage = 2048;
/// As for the keys of Redis.
constexpr uint32_t kItemsPerSweptKey = 5;
/// memcached's own clock is so many seconds ahead of its uptime.
constexpr uint64_t kSecondsBeforeUptime = 60;

uint64_t stat_of(const std::string& stats, std::string_view name) {
  return memcached::stat_in(stats, name).value_or(0);
}

}  // namespace

CacheCopier::CacheCopier(const MigrationSite& site, std::shared_ptr<keys::Canceller> canceller,
                         SharedCopierCounts& counts)
    : site_(site),
      routes_(*site.routes),
      canceller_(std::move(canceller)),
      counts_(counts),
      nodes_(site.servers.size()) {
  const auto is_replica = [&](cluster::BackendId id) {
    return std::ranges::any_of(site.pool->shards, [id](const relay::ShardPlan& shard) {
      return std::ranges::contains(shard.replicas, id);
    });
  };
  for (size_t index = 0; index < nodes_.size(); ++index) {
    nodes_[index].servers.emplace_back(site.servers[index].server(), kCacheTimeout, canceller_);
    // Any other server is flushed before it becomes a replica.
    for (const auto& other : site.replicas[index]) {
      if (is_replica(other->id))
        nodes_[index].servers.emplace_back(*other, kCacheTimeout, canceller_);
    }
  }
}

CopierResult CacheCopier::carry_out(const CopierTask& task) {
  switch (task.step) {
    case CopierStep::kConnect: return connect(task);
    case CopierStep::kCheckTargets:
      for_each_node(nullptr, [](size_t, Node& node) {
        node.primary().require_abilities();
        node.primary().require_own_data();
      });
      break;
    case CopierStep::kRaiseFence:
      fence_ = task.epoch;
      for_each_node(nullptr, [](size_t, Node& node) {
        node.flushes = stat_of(node.primary().stats(), "cmd_flush");
      });
      raise_fence();
      start_refresher();
      break;
    case CopierStep::kDeleteCopies:
      // The deletion answers every earlier report.
      for_each_node(&NodeRole::is_owner, [](size_t, Node& node) {
        node.primary().remove(std::array{std::string(memcached::kMigrationReport)});
      });
      delete_copies();
      break;
    case CopierStep::kCopyAll:
      attempt_ = static_cast<uint32_t>(task.epoch);
      copy_all();
      break;
    case CopierStep::kStopCopies:
      for_each_node(&NodeRole::gets_copies, [](size_t, Node& node) {
        node.primary().remove(std::array{std::string(memcached::kCopyMark)});
      });
      break;
    case CopierStep::kLookForDoubts: look_for_doubts(); break;
    case CopierStep::kFlushIfReported: return flush_if_reported();
    case CopierStep::kCleanUp: delete_copies(); break;
    default: ASSERT(false);
  }
  return {};
}

void CacheCopier::for_each_node(bool NodeRole::* role,
                                const std::function<void(size_t, Node&)>& visit) {
  for (size_t index = 0; index < nodes_.size(); ++index) {
    if (nodes_[index].is_used && (role == nullptr || routes_.nodes()[index].*role))
      visit(index, nodes_[index]);
  }
}

CopierResult CacheCopier::connect(const CopierTask& task) {
  if (!site_.refusal.empty()) throw keys::Error(site_.refusal);
  CopierResult result;
  for (const auto& [index, serial] : task.servers) {
    nodes_[index].is_used = true;
    result.run_ids[index] = memcached::process_in(nodes_[index].primary().stats());
  }
  return result;
}

void CacheCopier::require_own_servers() {
  std::vector<size_t> used;
  for_each_node(nullptr, [&](size_t index, Node&) { used.push_back(index); });
  const std::vector<std::string> problems = shared_servers(site_, used, *canceller_);
  if (!problems.empty()) throw keys::TransientError(problems.front());
}

void CacheCopier::raise_fence() {
  for_each_node(nullptr, [this](size_t, Node& node) {
    try {
      raise_fence_item(node.primary().endpoint(), site_.pool->fence_item, fence_);
    } catch (const keys::Error& error) {
      throw keys::TransientError(error.what());
    }
  });
}

/// The copier's own thread may be busy with a listing for minutes.
void CacheCopier::start_refresher() {
  try {
    refresher_ = std::async(std::launch::async, [this] { refresh_marks(); });
  } catch (const std::system_error&) {
    throw keys::TransientError("the runner cannot start a thread");
  }
}

void CacheCopier::refresh_marks() const {
  const std::array<std::string_view, 3> marks = {site_.pool->fence_item,
                                                 memcached::kMigrationReport, memcached::kCopyMark};
  std::list<CacheConnection> servers;
  for (size_t index = 0; index < nodes_.size(); ++index) {
    if (nodes_[index].is_used)
      servers.emplace_back(site_.servers[index].server(), kCacheTimeout, canceller_);
  }
  while (!canceller_->is_cancelled()) {
    for (CacheConnection& server : servers) server.refresh(marks);
    std::this_thread::sleep_for(kBetweenRefreshes);
  }
}

// --- listing and deleting ---

void CacheCopier::begin_scan(bool NodeRole::* role) {
  uint64_t items = 0;
  for_each_node(
      role, [&](size_t, Node& node) { items += stat_of(node.primary().stats(), "curr_items"); });
  counts_.scanned = 0;
  counts_.to_scan = items;
}

void CacheCopier::list(CacheConnection& server,
                       const std::function<bool(const std::string&)>& is_wanted,
                       const std::function<void(Keys)>& visit) {
  constexpr std::chrono::milliseconds kBusyPause{100};
  const uint64_t total = counts_.scanned + stat_of(server.stats(), "curr_items");
  // A server whose listing is not taken holds the locks of items. So the keys are collected first.
  KeyBatch batch(site_.max_key_bytes());
  do {
    const auto add = [&](std::string key) {
      if (is_wanted(key)) {
        batch.add(std::move(key));
      } else if (batch.is_first()) {
        ++counts_.scanned;
      }
      return true;
    };
    for (auto tries = kCacheTimeout / kBusyPause; !server.list(add);) {
      if (--tries == 0)
        throw keys::TransientError(server.server().label + " is busy with another listing");
      sleep_until(common::monotonic_now() + kBusyPause);
    }
    for (Keys rest = batch.keys(); !rest.empty();) {
      const Keys page = rest.first(std::min(rest.size(), kItemsOfPage));
      rest = rest.subspan(page.size());
      const base::Instant began = common::monotonic_now();
      visit(page);
      counts_.scanned += page.size();
      sleep_until(began + base::Duration(std::chrono::seconds(1)) * page.size() /
                              (site_.pool->limits.sweep_rate * kItemsPerSweptKey));
    }
  } while (batch.next());
  counts_.scanned = std::min<uint64_t>(total, counts_.to_scan);
}

void CacheCopier::delete_copies() {
  require_own_servers();
  begin_scan(&NodeRole::gets_copies);
  for_each_node(&NodeRole::gets_copies, [this](size_t index, Node& node) {
    for (CacheConnection& server : node.servers) {
      list(
          server, [&](const std::string& key) { return routes_.is_copy_at(key, index); },
          [&](Keys page) {
            server.remove(page);
            if (&server == &node.primary()) counts_.deleted += page.size();
          });
    }
  });
}

void CacheCopier::sleep_until(base::Instant end) const {
  constexpr base::Duration kSlice = std::chrono::milliseconds(10);
  for (base::Instant now; (now = common::monotonic_now()) < end;) {
    if (canceller_->is_cancelled()) throw keys::TransientError("stopped");
    std::this_thread::sleep_for(std::min(end - now, kSlice));
  }
}

// --- copying ---

void CacheCopier::copy_all() {
  begin_scan(&NodeRole::is_owner);
  for_each_node(&NodeRole::is_owner, [this](size_t source, Node& node) {
    watch();
    list(
        node.primary(), [&](const std::string& key) { return routes_.is_original_at(key, source); },
        [&](Keys page) {
          std::map<size_t, std::vector<std::string>> by_target;
          for (const std::string& key : page) by_target[routes_.route_of(key)->copy].push_back(key);
          for (const auto& [target, keys] : by_target) copy(keys, source, target);
        });
  });
}

void CacheCopier::copy(Keys keys, size_t source, size_t target) {
  // A key that changes during each try is copied by the worker that writes it.
  constexpr uint32_t kTriesOfChangingKeys = 3;
  constexpr uint32_t kTriesOfSlowBatch = 50;
  const auto server_of = [](size_t node) {
    return memcached::CacheServer{.id = static_cast<cluster::BackendId>(node)};
  };
  memcached::CacheWarmer warmer(
      0, {server_of(source), server_of(target), attempt_, memcached::kCopyMark}, out_);
  warmer.set_bound(8 * memcached::CacheWarmer::kLargestValue);
  // No further key will come, so the first batch need not wait.
  for (const std::string& key : keys) warmer.add(key, std::nullopt, base::Instant{});
  for (uint32_t tries = 0; warmer.queued() != 0;) {
    watch();
    const size_t queued = warmer.queued();
    const uint64_t abandoned = warmer.abandoned();
    run_batch(warmer);
    tries = warmer.queued() < queued ? 0 : tries + 1;
    if (tries >= kTriesOfChangingKeys && warmer.abandoned() == abandoned) break;
    if (tries < kTriesOfSlowBatch) continue;
    throw keys::TransientError(nodes_[source].primary().server().label + " or " +
                               nodes_[target].primary().server().label +
                               " answers too slowly for a copy");
  }
  counts_.copied += warmer.confirmed();
}

void CacheCopier::run_batch(memcached::CacheWarmer& warmer) {
  sleep_until(warmer.next_deadline());
  warmer.on_time(common::monotonic_now());
  while (!out_.requests.empty()) {
    const memcached::Outbox out = std::exchange(out_, {});
    // The requests that follow each other to one server form a pipeline.
    for (size_t first = 0, end = 0; first < out.requests.size(); first = end) {
      const cluster::BackendId server = out.requests[first].server;
      while (end < out.requests.size() && out.requests[end].server == server) ++end;
      const size_t from = first == 0 ? 0 : out.requests[first - 1].end;
      const std::vector<std::string> replies = nodes_[server].primary().ask(
          std::string_view(out.bytes).substr(from, out.requests[end - 1].end - from), end - first);
      const base::Instant now = common::monotonic_now();
      const base::WallTime wall = std::chrono::seconds(common::unix_seconds());
      for (size_t i = first; i < end; ++i)
        warmer.on_reply(out.requests[i].tag, replies[i - first], now, wall);
    }
  }
}

// --- doubts ---

void CacheCopier::watch() {
  if (common::monotonic_now() < next_watch_) return;
  look_for_doubts();
  for_each_node(&NodeRole::gets_copies, [this](size_t, Node& node) {
    node.primary().set(memcached::kCopyMark, std::to_string(attempt_), kCopyMarkSeconds);
  });
  next_watch_ = common::monotonic_now() + kBetweenWatches;
}

void CacheCopier::look_for_doubts() {
  // A report may have been evicted since the refresher has failed.
  if (refresher_.wait_for(base::Duration()) == std::future_status::ready) {
    refresher_.get();
    throw keys::TransientError("stopped");
  }
  for_each_node(nullptr, [this](size_t index, Node& node) {
    CacheConnection& server = node.primary();
    const std::string& label = server.server().label;
    const bool is_source = routes_.nodes()[index].is_owner;
    // A flush takes the report along, so the flushes are counted afterwards.
    if (is_source && !server.get(memcached::kMigrationReport).empty())
      throw keys::TransientError("a target may have missed a write to " + label);
    const uint64_t flushes_at = stat_of(server.stats("settings"), "oldest");
    const std::string stats = server.stats();
    if (stat_of(stats, "cmd_flush") != node.flushes)
      throw keys::TransientError(label + " has been flushed");
    if (is_source && flushes_at > stat_of(stats, "uptime") + kSecondsBeforeUptime)
      throw keys::TransientError(label + " has got a flush_all whose delay has not passed");
    // Without the fence, a proxy with an old map may have written.
    if (is_source && server.get(site_.pool->fence_item).empty()) {
      throw keys::TransientError(
          label +
          " has lost the fence. If it evicts new items within a moment, give it more "
          "memory, or cancel and use --no-migrate");
    }
  });
}

CopierResult CacheCopier::flush_if_reported() {
  if (fence_ != 0) raise_fence();  // a client's flush_all takes the fence along
  // After the cutover, the routes point backwards.
  bool is_reported = false;
  for_each_node(&NodeRole::gets_copies, [&](size_t, Node& node) {
    std::string report = node.primary().get(memcached::kMigrationReport);
    if (report.empty() || report == node.report) return;
    node.report = std::move(report);
    is_reported = true;
  });
  if (!is_reported) return {};
  for (size_t index = 0; index < nodes_.size(); ++index) {
    if (!routes_.nodes()[index].is_owner) continue;
    for (CacheConnection& server : nodes_[index].servers) {
      if (server.flush()) continue;
      list(
          server, [&](const std::string& key) { return routes_.is_original_at(key, index); },
          [&](Keys page) { server.remove(page); });
    }
  }
  return {.text = "the new owners were flushed, because one may have missed a write"};
}

}  // namespace quorate::control
