#include "proxy/control/migration/io/cache_survey.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "consensus/base/format.h"
#include "proxy/client/keys/error.h"
#include "proxy/control/migration/io/cache_connection.h"

namespace quorate::control {

namespace {

constexpr uint64_t kItemsInSurvey = 100'000;
constexpr std::chrono::seconds kCacheSurveyTime{2};

/// What a node has and gets. The bytes are those of an average item.
struct NodeItems {
  double arriving = 0;
  double arriving_bytes = 0;
  double old_copies = 0;
  uint64_t items = 0;
  bool is_busy = false;          ///< it has listed no key
  std::optional<uint64_t> room;  ///< nullopt if the server is absent
};

/// Returns true if the numbers are estimates.
bool sample_items(const MigrationSite& site, size_t index, std::vector<NodeItems>& nodes) {
  CacheConnection server(site.servers[index].server(), kCacheSurveyTime);
  const std::string stats = server.stats();
  const auto stat = [&](const char* name) { return memcached::stat_in(stats, name).value_or(0); };
  const uint64_t max_keys = kItemsInSurvey / nodes.size();
  uint64_t seen = 0;
  std::vector<uint64_t> copies(nodes.size());  // by the node that has or gets them
  const bool is_listed = server.list([&](const std::string& key) {
    const auto route = site.routes->route_of(key);
    if (route && (route->owner == index || route->copy == index)) ++copies[route->copy];
    return ++seen < max_keys;
  });
  server.require_abilities();
  const auto items = static_cast<double>(std::max<uint64_t>(stat("curr_items"), 1));
  const double scale = seen == max_keys ? items / static_cast<double>(seen) : 1;
  for (size_t target = 0; target < nodes.size(); ++target) {
    const double count = static_cast<double>(copies[target]) * scale;
    (target == index ? nodes[index].old_copies : nodes[target].arriving) += count;
    if (target != index)
      nodes[target].arriving_bytes += count * static_cast<double>(stat("bytes")) / items;
  }
  nodes[index].room = stat("limit_maxbytes") - std::min(stat("limit_maxbytes"), stat("bytes"));
  nodes[index].items = stat("curr_items");
  nodes[index].is_busy = !is_listed;
  return !is_listed || seen == max_keys;
}

std::string keys_text(double count, bool is_estimate) {
  return (is_estimate ? "about " : "") + base::counted(static_cast<uint64_t>(count), "key");
}

void describe_target(const std::string& label, const NodeItems& node, bool is_estimate,
                     std::vector<std::string>& lines) {
  if (node.room) {
    const auto bytes = static_cast<uint64_t>(node.arriving_bytes);
    // `bytes` of memcached's stats leaves out the unused parts of its slabs.
    lines.push_back(fmt::format("{} receives {} with about {}, and has room for at most {}{}",
                                label, keys_text(node.arriving, is_estimate),
                                base::format_bytes(bytes), base::format_bytes(*node.room),
                                bytes > *node.room ? ", so it will evict items" : ""));
  }
  if (!node.room || node.is_busy) {
    lines.push_back(label + " has listed no keys; it first loses its items whose keys it will get");
  } else if (node.old_copies != 0) {
    lines.push_back(fmt::format(
        "{} first loses {} of its {}: it will get these keys, and the pool does not use them there",
        label, keys_text(node.old_copies, is_estimate), base::format_count(node.items)));
  }
}

}  // namespace

MigrationSurvey survey_cache_migration(const MigrationSite& site) {
  std::vector<NodeItems> nodes(site.servers.size());
  std::vector<std::string> problems;
  if (!site.refusal.empty()) problems.push_back(site.refusal);
  bool is_estimate = false;
  std::vector<size_t> present;
  for (size_t index = 0; index < nodes.size() && site.refusal.empty(); ++index) {
    try {
      is_estimate = sample_items(site, index, nodes) || is_estimate;
      present.push_back(index);
    } catch (const keys::TransientError& error) {
      // A new server may be absent. The runner waits for it.
      if (!site.routes->nodes()[index].is_off_ring)
        problems.push_back(std::string(error.what()) + ", so it cannot list its keys");
    } catch (const keys::Error& error) {
      problems.emplace_back(error.what());
    }
  }
  for (std::string& problem : shared_servers(site, present, keys::Canceller()))
    problems.push_back(std::move(problem));
  if (!problems.empty()) {
    return {{},
            fmt::format("the keys cannot migrate: {}. Repair that first; or give the keys up with "
                        "--no-migrate",
                        fmt::join(problems, "; "))};
  }
  MigrationSurvey survey;
  double all = 0;
  for (const NodeItems& node : nodes) all += node.arriving;
  survey.lines.push_back("migrates " + keys_text(all, is_estimate) +
                         "; values above 1 MiB, and items that expire within 3 s, are not copied");
  for (size_t index = 0; index < nodes.size(); ++index) {
    const NodeItems& node = nodes[index];
    const std::string& label = site.servers[index].server().label;
    if (node.is_busy) survey.lines.push_back(label + " is busy, so these numbers lack its keys");
    if (site.routes->nodes()[index].gets_copies)
      describe_target(label, node, is_estimate, survey.lines);
  }
  survey.lines.emplace_back(
      "memcached does not tell whose an item is: if another program uses one of these servers, the "
      "migration moves or deletes its items like the pool's");
  return survey;
}

}  // namespace quorate::control
