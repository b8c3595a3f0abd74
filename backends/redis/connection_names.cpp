#include "backends/redis/connection_names.h"

#include <optional>
#include <set>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::redis {
namespace {

/// Calls `visit` with the id and the name of each connection in the text of CLIENT LIST.
void for_each_name(std::string_view clients, auto visit) {
  while (!clients.empty()) {
    std::optional<uint64_t> id;
    // No value has a blank, and a client's own words come behind these two fields.
    for (std::string_view line = base::cut_at(clients, '\n'); !line.empty();) {
      std::string_view value = base::cut_at(line, ' ');
      const std::string_view field = base::cut_at(value, '=');
      if (field == "id") id = base::parse_integer<uint64_t>(value);
      if (field != "name") continue;
      if (id) visit(*id, value);
      break;
    }
  }
}

}  // namespace

std::string connection_name(uint64_t worker, uint32_t view) {
  std::string name(kWorkerName);
  base::append_number(name, worker, 16);
  base::append_number(name.append(":"), view);
  return name;
}

std::string copier_name(uint64_t epoch, uint32_t view) {
  return std::string(kCopierName) + std::to_string(epoch) + ':' + std::to_string(view);
}

std::vector<uint64_t> outdated_connections(std::string_view clients, uint32_t fence,
                                           bool is_former_primary) {
  std::set<std::string_view> current;
  std::vector<std::pair<std::string_view, uint64_t>> older;
  for_each_name(clients, [&](uint64_t id, std::string_view name) {
    const std::string_view kind = name.starts_with(kCopierName) ? kCopierName : kWorkerName;
    if (!name.starts_with(kind)) return;
    name.remove_prefix(kind.size());
    const std::string_view worker = base::cut_at(name, ':');
    if (base::parse_integer<uint32_t>(base::cut_at(name, '/')).value_or(0) >= fence) {
      current.insert(worker);
    } else {
      older.emplace_back(worker, id);
    }
  });
  std::vector<uint64_t> ids;
  for (const auto& [worker, id] : older) {
    if (is_former_primary || !current.contains(worker)) ids.push_back(id);
  }
  return ids;
}

std::string leader_name(const LeaderTerm& leader, uint64_t number) {
  std::string name(kLeaderName);
  for (const uint64_t part : {leader.cluster, leader.generation, leader.term})
    name += std::to_string(part) + ':';
  return name + std::to_string(number);
}

std::vector<uint64_t> earlier_leader_connections(std::string_view clients, const LeaderTerm& leader,
                                                 const std::function<bool(uint64_t)>& is_in_use) {
  std::vector<uint64_t> ids;
  for_each_name(clients, [&](uint64_t id, std::string_view name) {
    if (!name.starts_with(kLeaderName)) return;
    name.remove_prefix(kLeaderName.size());
    const auto next = [&] {
      return base::parse_integer<uint64_t>(base::cut_at(name, ':')).value_or(0);
    };
    if (next() != leader.cluster) return;
    const uint64_t generation = next();
    const std::pair term(generation, next());
    const std::pair own(leader.generation, leader.term);
    if (term < own || (term == own && !is_in_use(next()))) ids.push_back(id);
  });
  return ids;
}

std::string migration_suffix(std::string_view pool, uint64_t epoch) {
  std::string suffix = "/";
  base::append_number(suffix.append(pool).append(":"), epoch);
  return suffix;
}

std::vector<uint64_t> connections_before(std::string_view clients, std::string_view kind,
                                         std::string_view pool, uint64_t epoch) {
  std::vector<uint64_t> ids;
  for_each_name(clients, [&](uint64_t id, std::string_view name) {
    if (!base::cut_at(name, '/').starts_with(kind) || base::cut_at(name, ':') != pool) return;
    if (base::parse_integer<uint64_t>(name).value_or(0) < epoch) ids.push_back(id);
  });
  return ids;
}

}  // namespace quorate::redis
