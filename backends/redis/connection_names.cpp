#include "backends/redis/connection_names.h"

#include <optional>
#include <set>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::redis {
namespace {

constexpr std::string_view kNamePrefix = "q:proxy:";

}  // namespace

std::string connection_name(uint64_t worker, uint32_t view) {
  std::string name(kNamePrefix);
  base::append_number(name, worker, 16);
  base::append_number(name.append(":"), view);
  return name;
}

std::vector<uint64_t> outdated_connections(std::string_view clients, uint32_t fence) {
  std::set<std::string_view> current;
  std::vector<std::pair<std::string_view, uint64_t>> older;
  while (!clients.empty()) {
    std::optional<uint64_t> id;
    std::string_view name;
    // No value has a blank, and a client's own words come behind these two fields.
    for (std::string_view line = base::cut_at(clients, '\n'); !line.empty();) {
      std::string_view value = base::cut_at(line, ' ');
      const std::string_view field = base::cut_at(value, '=');
      if (field == "id") id = base::parse_integer<uint64_t>(value);
      if (field != "name") continue;
      name = value;
      break;
    }
    if (!id || !name.starts_with(kNamePrefix)) continue;
    name.remove_prefix(kNamePrefix.size());
    const std::string_view worker = base::cut_at(name, ':');
    if (base::parse_integer<uint32_t>(name).value_or(0) >= fence) {
      current.insert(worker);
    } else {
      older.emplace_back(worker, *id);
    }
  }
  std::vector<uint64_t> ids;
  for (const auto& [worker, id] : older) {
    if (!current.contains(worker)) ids.push_back(id);
  }
  return ids;
}

}  // namespace quorate::redis
