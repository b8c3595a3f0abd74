#include "proxy/cli/ring_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/text_of.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

constexpr size_t kSampledKeys = 100'000;

/// The shares leave out the keys that are not sharded, because only the servers can count them.
void note_default_shard(const PoolRing& ring, std::string_view when, std::ostream& err) {
  const auto node = ring.placement.default_node();
  if (!node) return;
  err << fmt::format("pool {}{}: only the keys under {} are sharded; {} has all others\n",
                     ring.name, when, config::text_of(ring.spec.sharded_prefixes),
                     ring.servers[*node].place);
}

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

/// A row of `ring where -o json`. A key of a quorum pool has a slot, and any other has a token.
struct KeyLocation {
  struct Replica {
    std::string backend;
    std::string address;

    JSON_FIELDS(backend, address)
  };

  std::string pool;
  std::string key;
  std::optional<std::string> hashed{};  ///< nullopt if the servers place the keys
  std::string hash{};
  std::string token{};
  std::string backend{};
  std::string address{};
  std::optional<uint64_t> slot{};
  std::string owner{};
  std::vector<Replica> replicas{};
  std::optional<uint64_t> epoch{};
  std::string by_rule_of{};

  JSON_FIELDS(pool, key, omit_empty(hashed), omit_empty(hash), only_if(hashed && !slot, token),
              only_if(hashed && !slot, backend), only_if(hashed && !slot, address),
              omit_empty(slot), only_if(slot, owner), only_if(slot, replicas), omit_empty(epoch),
              omit_empty(by_rule_of))
};

/// A row of `ring show -o json`.
struct NodeShare {
  std::string pool;
  std::optional<uint64_t> epoch;
  std::string place;
  uint64_t weight;
  std::string zone;
  std::string state;
  bool on_ring;
  double share;
  std::string answers;
  std::string address;

  JSON_FIELDS(pool, epoch, place, weight, zone, state, on_ring, share, answers, address)
};

/// A row of `ring diff -o json`.
struct MovedShare {
  std::string pool;
  std::string from;
  std::string to;
  double share;

  JSON_FIELDS(pool, from, to, share)
};

/// Adds the line for a key that a client of pool `asked` names, and that `ring` has.
void add_location(const std::string& asked, const PoolRing& ring, const std::string& key,
                  Table& table, std::vector<KeyLocation>& rows) {
  const auto how = ring.placement.explain(key);
  const bool is_own = asked == ring.name;
  KeyLocation row{.pool = ring.name,
                  .key = key,
                  .hashed = std::string(how.hashed),
                  .hash = fmt::format("{}:{:x}", ring::name_of(ring.spec.hash), how.hash),
                  .token = how.token ? fmt::format("{:x}", *how.token) : "-",
                  .epoch = ring.epoch,
                  .by_rule_of = is_own ? "" : asked};
  if (!ring.spec.is_sharded(key)) {
    row.hashed = row.hash = "-";
    row.token = "default";
  }
  if (!ring.slots.empty()) {
    row.slot = ring.slot_of(key);
    row.token = fmt::format("slot {}", *row.slot);
    row.owner = ring.slots[*row.slot].owner;
  }
  for (const uint32_t node : ring.holders(key)) {
    const RingServer& server = ring.servers[node];
    row.backend += (row.backend.empty() ? "" : " ") + server.name;
    row.address += (row.address.empty() ? "" : " ") + server.address;
    row.replicas.push_back({server.name, server.address});
  }
  // A key has no holder if the distribution is random, or if all its replicas are lost.
  if (row.replicas.empty()) row.backend = row.address = ring.slots.empty() ? "any" : "-";
  table.add({is_own ? asked : asked + "->" + ring.name, key, *row.hashed, row.hash, row.token,
             row.backend, row.address});
  rows.push_back(std::move(row));
}

}  // namespace

int run_ring_where(const RingOptions& options, std::ostream& out, std::ostream& err) {
  const auto rings = load_rings(options.source, err);
  if (!rings) return rings.error();
  Table table({"POOL", "KEY", "HASHED-PART", "HASH", "TOKEN", "BACKEND", "ADDRESS"});
  std::vector<KeyLocation> rows;
  std::vector<PoolRing> all;  // loaded when a rule names another pool
  for (const PoolRing& asked : rings.value()) {
    for (const std::string& key : options.keys) {
      const cluster::PrefixRule* rule = cluster::rule_for(asked.prefixes, key);
      if (rule == nullptr || rule->pool.empty()) {
        add_location(asked.name, asked, key, table, rows);
        continue;
      }
      if (all.empty()) {
        auto loaded = load_rings({options.source.config_file, options.source.admin, {}}, err);
        if (!loaded) return loaded.error();
        all = std::move(loaded).value();
      }
      if (const auto ring = std::ranges::find(all, rule->pool, &PoolRing::name);
          ring != all.end()) {
        add_location(asked.name, *ring, key, table, rows);
      } else {  // the servers of a pool with discovery place their keys themselves
        table.add({asked.name + "->" + rule->pool, key, "-", "-", "-", "-", "-"});
        rows.push_back({.pool = rule->pool, .key = key, .by_rule_of = asked.name});
      }
    }
  }
  write(table, rows, options.form, out);
  return kExitOk;
}

int run_ring_show(const RingOptions& options, std::ostream& out, std::ostream& err) {
  const auto rings = load_rings(options.source, err);
  if (!rings) return rings.error();
  Table table({"POOL", "EPOCH", "NODE", "WEIGHT", "ZONE", "STATE", "ON-RING", "KEYS-%", "BACKEND",
               "ADDRESS"});
  std::vector<NodeShare> rows;
  for (const PoolRing& ring : rings.value()) {
    note_default_shard(ring, "", err);
    std::vector<size_t> keys(ring.nodes.size(), 0);
    for (size_t i = 0; i < kSampledKeys; ++i) {
      for (const uint32_t holder : ring.holders(ring.spec.sample_key(i))) ++keys[holder];
    }
    for (size_t i = 0; i < ring.nodes.size(); ++i) {
      const auto& node = ring.nodes[i];
      const RingServer& server = ring.servers[i];
      table.add({ring.name, cell_of(ring.epoch), server.place, std::to_string(node.weight),
                 cell_of(node.zone), server.state, node.on_ring ? "yes" : "no",
                 percent(keys[i], kSampledKeys), server.name, server.address});
      rows.push_back({.pool = ring.name,
                      .epoch = ring.epoch,
                      .place = server.place,
                      .weight = node.weight,
                      .zone = node.zone,
                      .state = server.state,
                      .on_ring = node.on_ring,
                      .share = static_cast<double>(keys[i]) / kSampledKeys,
                      .answers = server.name,
                      .address = server.address});
    }
  }
  write(table, rows, options.form, out);
  return kExitOk;
}

int run_ring_diff(const RingOptions& options, std::ostream& out, std::ostream& err) {
  const auto before = load_rings(options.source, err);
  if (!before) return before.error();
  const auto after = load_rings({options.other_file, {}, options.source.pool}, err);
  if (!after) return after.error();
  Table table({"POOL", "FROM", "TO", "KEYS-%"});
  std::vector<MovedShare> rows;
  const auto add = [&](const std::string& pool, const std::string& from, const std::string& to,
                       size_t count) {
    table.add({pool, from, to, percent(count, kSampledKeys)});
    rows.push_back(
        {.pool = pool, .from = from, .to = to, .share = static_cast<double>(count) / kSampledKeys});
  };
  for (const PoolRing& ring : after.value()) {
    const auto old = std::ranges::find(before.value(), ring.name, &PoolRing::name);
    if (old == before.value().end()) {
      add(ring.name, "-", "new", kSampledKeys);
      continue;
    }
    note_default_shard(*old, ", before", err);
    note_default_shard(ring, ", after", err);
    std::map<std::pair<std::string, std::string>, size_t> moved;
    for (size_t i = 0; i < kSampledKeys; ++i) {
      const std::string key = ring.spec.sample_key(i);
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
  write(table, rows, options.form, out);
  return kExitOk;
}

}  // namespace quorate::cli
