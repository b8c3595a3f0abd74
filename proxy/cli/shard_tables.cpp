#include "proxy/cli/shard_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <ostream>
#include <vector>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

bool has_shards(const Json& status) {
  const Json& pools = status.at("pools");
  return std::any_of(pools.begin(), pools.end(),
                     [](const Json& pool) { return pool.contains("shards"); });
}

std::string followers_text(const Json& shard) {
  std::string text;
  for (const Json& follower : shard.at("followers")) {
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", at(follower, "address"),
                        at(follower, "stage"));
  }
  return text.empty() ? "-" : text;
}

std::string shard_note(const Json& shard) {
  if (shard.contains("heir")) return at(shard, "heir") + " takes over";
  if (shard.at("copies") == 0) return "does not serve";
  if (shard.value("only_one_copy", false)) return "only one copy";
  return shard.value("fencing", false) ? "fences proxies with an old map" : "-";
}

std::string utc_text(const Json& unix_seconds) {
  if (!unix_seconds.is_number()) return "-";
  const auto time = unix_seconds.get<std::time_t>();
  std::tm parts{};
  char text[64];
  if (::gmtime_r(&time, &parts) == nullptr) return "-";
  return {text, std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts)};
}

}  // namespace

bool lacks_primary(const Json& pool, const Json& shard) {
  for (const Json& follower : shard.at("followers")) {
    if (at(follower, "stage") == "counts") return false;
  }
  for (const Json& backend : pool.at("backends")) {
    if (backend.at("address") != shard.at("primary")) continue;
    return at(backend, "state") == "failing" || at(backend, "state") == "ejected";
  }
  return false;
}

std::string add_copies(const Json& pool, Json& row) {
  std::vector<uint32_t> copies;
  for (const Json& shard : pool.at("shards")) copies.push_back(shard.at("copies"));
  if (copies.empty()) return "-";
  const auto [fewest, most] = std::ranges::minmax(copies);
  row["shards"] = copies.size();
  row["fewest_copies"] = fewest;
  row["most_copies"] = most;
  return fewest == most ? std::to_string(most) : fmt::format("{}-{}", fewest, most);
}

void write_shards(const Json& status, OutputForm form, std::ostream& out) {
  if (!has_shards(status)) return;
  Table shards({"POOL", "SHARD", "VIEW", "PRIMARY", "FOLLOWERS", "COPIES", "NOTE"});
  Table failovers({"POOL", "FAILOVER", "TIME", "SHARD", "CAUSE", "FROM", "TO", "LOST"});
  bool has_failovers = false;
  for (const Json& pool : status.at("pools")) {
    if (!pool.contains("shards")) continue;
    for (const Json& shard : pool.at("shards")) {
      shards.add({at(pool, "name"), at(shard, "name"), at(shard, "view"), at(shard, "primary"),
                  followers_text(shard), at(shard, "copies"), shard_note(shard)});
    }
    for (const Json& one : pool.at("failovers").at("newest")) {
      has_failovers = true;
      failovers.add({at(pool, "name"), at(one, "number"), utc_text(one.at("time")),
                     at(one, "shard"), at(one, "cause"), at(one, "from"), at(one, "to"),
                     at(one, "lost")});
    }
  }
  out << "\n";
  shards.write(form, out);
  if (!has_failovers) return;
  out << "\n";
  failovers.write(form, out);
}

}  // namespace quorate::cli
