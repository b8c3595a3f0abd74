#include "proxy/cli/ring_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <ostream>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/cli/table.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr size_t kSampledKeys = 100'000;

std::string sampled_key(size_t number) { return fmt::format("key:{}", number); }

std::string percent(size_t part, size_t whole) {
  return fmt::format("{:.2f}", 100.0 * static_cast<double>(part) / static_cast<double>(whole));
}

std::vector<std::string> holder_names(const PoolRing& ring, const std::string& key) {
  std::vector<std::string> names;
  for (const uint32_t node : ring.holders(key)) names.push_back(ring.servers[node].name);
  std::ranges::sort(names);
  return names;
}

/// Returns the names that are not in `others`, or one empty name. Both lists must be sorted.
std::vector<std::string> without(const std::vector<std::string>& names,
                                 const std::vector<std::string>& others) {
  std::vector<std::string> left;
  std::ranges::set_difference(names, others, std::back_inserter(left));
  if (left.empty()) left.emplace_back();
  return left;
}

/// The location of one key, as table cells and as JSON.
struct KeyLocation {
  std::string token = "-";  ///< the ring point or slot that placed the key
  std::string backends;
  std::string addresses;
  Json json;
};

KeyLocation location_of(const PoolRing& ring, const std::string& key,
                        const ring::Explanation& how) {
  KeyLocation found;
  if (how.token) found.token = fmt::format("{:x}", *how.token);
  if (!ring.slots.empty()) found.token = fmt::format("slot {}", ring.slot_of(key));
  const std::vector<uint32_t> holders = ring.holders(key);
  Json all = Json::array();
  for (const uint32_t node : holders) {
    const RingServer& server = ring.servers[node];
    found.backends += (found.backends.empty() ? "" : " ") + server.name;
    found.addresses += (found.addresses.empty() ? "" : " ") + server.address;
    all.push_back({{"backend", server.name}, {"address", server.address}});
  }
  // A key has no holder if the distribution is random, or if all its replicas are lost.
  if (holders.empty()) found.backends = found.addresses = ring.slots.empty() ? "any" : "-";
  if (ring.slots.empty()) {
    found.json = {
        {"token", found.token}, {"backend", found.backends}, {"address", found.addresses}};
  } else {
    found.json = {{"slot", ring.slot_of(key)},
                  {"owner", ring.slots[ring.slot_of(key)].owner},
                  {"replicas", std::move(all)}};
  }
  return found;
}

/// Adds the line for a key that a client of pool `asked` names, and that `ring` has.
void add_location(const std::string& asked, const PoolRing& ring, const std::string& key,
                  Table& table, Json& json) {
  const auto how = ring.placement.explain(key);
  const std::string hash = fmt::format("{}:{:x}", ring::name_of(ring.spec.hash), how.hash);
  const KeyLocation found = location_of(ring, key, how);
  const bool is_own = asked == ring.name;
  table.add({is_own ? asked : asked + "->" + ring.name, key, std::string(how.hashed), hash,
             found.token, found.backends, found.addresses});
  Json line = {{"pool", ring.name}, {"key", key}, {"hashed", how.hashed}, {"hash", hash}};
  line.update(found.json);
  if (ring.epoch) line["epoch"] = *ring.epoch;
  if (!is_own) line["by_rule_of"] = asked;
  json.push_back(std::move(line));
}

}  // namespace

int run_ring_where(const RingOptions& options, std::ostream& out, std::ostream& err) {
  int exit_code = kExitOk;
  const auto rings = load_rings(options.source, exit_code, err);
  Table table({"POOL", "KEY", "HASHED-PART", "HASH", "TOKEN", "BACKEND", "ADDRESS"});
  Json json = Json::array();
  std::vector<PoolRing> all;  // loaded when a rule names another pool
  for (const PoolRing& asked : rings) {
    for (const std::string& key : options.keys) {
      const cluster::PrefixRule* rule = cluster::rule_for(asked.prefixes, key);
      if (rule == nullptr || rule->pool.empty()) {
        add_location(asked.name, asked, key, table, json);
        continue;
      }
      if (all.empty()) {
        all = load_rings({options.source.config_file, options.source.admin, {}}, exit_code, err);
      }
      if (const auto ring = std::ranges::find(all, rule->pool, &PoolRing::name);
          ring != all.end()) {
        add_location(asked.name, *ring, key, table, json);
      } else {  // the servers of a pool with discovery place their keys themselves
        table.add({asked.name + "->" + rule->pool, key, "-", "-", "-", "-", "-"});
        json.push_back({{"pool", rule->pool}, {"key", key}, {"by_rule_of", asked.name}});
      }
    }
  }
  if (exit_code == kExitOk) write(table, json, options.form, out);
  return exit_code;
}

int run_ring_show(const RingOptions& options, std::ostream& out, std::ostream& err) {
  int exit_code = kExitOk;
  const auto rings = load_rings(options.source, exit_code, err);
  Table table({"POOL", "EPOCH", "NODE", "WEIGHT", "ZONE", "STATE", "ON-RING", "KEYS-%", "BACKEND",
               "ADDRESS"});
  Json json = Json::array();
  for (const PoolRing& ring : rings) {
    std::vector<size_t> keys(ring.nodes.size(), 0);
    for (size_t i = 0; i < kSampledKeys; ++i) {
      for (const uint32_t holder : ring.holders(sampled_key(i))) ++keys[holder];
    }
    for (size_t i = 0; i < ring.nodes.size(); ++i) {
      const auto& node = ring.nodes[i];
      const RingServer& server = ring.servers[i];
      const std::string epoch = ring.epoch ? std::to_string(*ring.epoch) : "-";
      table.add({ring.name, epoch, server.place, std::to_string(node.weight),
                 node.zone.empty() ? "-" : node.zone, server.state, node.on_ring ? "yes" : "no",
                 percent(keys[i], kSampledKeys), server.name, server.address});
      json.push_back({{"pool", ring.name},
                      {"epoch", ring.epoch ? Json(*ring.epoch) : Json(nullptr)},
                      {"place", server.place},
                      {"weight", node.weight},
                      {"zone", node.zone},
                      {"state", server.state},
                      {"on_ring", node.on_ring},
                      {"share", static_cast<double>(keys[i]) / kSampledKeys},
                      {"answers", server.name},
                      {"address", server.address}});
    }
  }
  if (exit_code == kExitOk) write(table, json, options.form, out);
  return exit_code;
}

int run_ring_diff(const RingOptions& options, std::ostream& out, std::ostream& err) {
  int exit_code = kExitOk;
  const auto before = load_rings(options.source, exit_code, err);
  if (exit_code != kExitOk) return exit_code;
  const RingSource other{options.other_file, {}, options.source.pool};
  const auto after = load_rings(other, exit_code, err);
  if (exit_code != kExitOk) return exit_code;
  Table table({"POOL", "FROM", "TO", "KEYS-%"});
  Json json = Json::array();
  const auto add = [&](const std::string& pool, const std::string& from, const std::string& to,
                       size_t count) {
    table.add({pool, from, to, percent(count, kSampledKeys)});
    json.push_back({{"pool", pool},
                    {"from", from},
                    {"to", to},
                    {"share", static_cast<double>(count) / kSampledKeys}});
  };
  for (const PoolRing& ring : after) {
    const auto old = std::ranges::find(before, ring.name, &PoolRing::name);
    if (old == before.end()) {
      add(ring.name, "-", "new", kSampledKeys);
      continue;
    }
    std::map<std::pair<std::string, std::string>, size_t> moved;
    for (size_t i = 0; i < kSampledKeys; ++i) {
      const std::string key = sampled_key(i);
      const auto before_it = holder_names(*old, key);
      const auto now = holder_names(ring, key);
      if (before_it == now) continue;
      const auto from = without(before_it, now);
      const auto to = without(now, before_it);
      for (size_t j = 0; j < std::max(from.size(), to.size()); ++j) {
        ++moved[{from[std::min(j, from.size() - 1)], to[std::min(j, to.size() - 1)]}];
      }
    }
    for (const auto& [way, count] : moved) add(ring.name, way.first, way.second, count);
  }
  write(table, json, options.form, out);
  return kExitOk;
}

}  // namespace quorate::cli
