#include "proxy/control/migration/io/migration_survey.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "backends/redis/connection_names.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/dumps.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/key_parts.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/io/target_saver.h"

namespace quorate::control {

namespace {

constexpr uint64_t kKeysInSurvey = 100'000;
constexpr std::chrono::seconds kSurveyTime{2};
constexpr uint64_t kBlockingStringBytes = 64 * limits::kMiB;

struct Amount {
  uint64_t keys = 0;
  uint64_t bytes = 0;

  void add(const Amount& more) {
    keys += more.keys;
    bytes += more.bytes;
  }
};

/// One key of each kind with the same hash tag, or an empty string.
struct KeysOfTag {
  std::string sharded;
  std::string other;
};

/// Returns how many connections of other programs have last written a key in a database of the
/// pool.
uint64_t direct_writers(std::string_view clients, const OrphanFinder& server) {
  uint64_t count = 0;
  while (!clients.empty()) {
    const std::string_view line = base::cut_at(clients, '\n');
    const size_t field = line.find(" cmd=");
    if (field == std::string_view::npos || line.contains(" name=q:")) continue;
    std::string_view selected = line.substr(std::min(line.find(" db="), field) + 4);
    const auto database = base::parse_integer<uint32_t>(base::cut_at(selected, ' '));
    if (database && !server.covers(*database)) continue;
    std::string_view rest = line.substr(field + 5);
    const auto table = wire::redis_command_table();
    const auto spec = std::ranges::find(table, base::cut_at(rest, ' '), &wire::CommandSpec::name);
    if (spec != table.end() && spec->flags.has(wire::CommandFlag::kWrite)) ++count;
  }
  return count;
}

class Surveyor {
 public:
  explicit Surveyor(const MigrationSite& site)
      : site_(site), once_(std::nullopt, {.interruption = [] { return std::nullopt; }}) {}

  MigrationSurvey run(MigrationConsent consent) {
    try {
      if (!site_.refusal.empty()) throw keys::Error(site_.refusal);
      connect();
      for (auto& [index, node] : nodes_) tell_other_users(index, node);
      for (auto& [index, node] : nodes_) tell_markers(node);
      for (auto& [index, node] : nodes_) sample(index, node);
      tell_keys();
      tell_separated_tags();
      for (auto& [index, node] : nodes_) tell_server(index, node, consent.accepts_orphans);
      tell_persistence(consent);
    } catch (const keys::Error& error) {
      refuse(error.what());
    }
    return std::move(survey_);
  }

 private:
  void refuse(const std::string& why) {
    if (!survey_.refusal.empty()) return;
    survey_.refusal = "the keys cannot migrate: " + why +
                      ". Repair that first; or give the keys up with --no-migrate";
  }

  void connect() {
    for (size_t index = 0; index < site_.servers.size(); ++index) {
      try {
        connect(index);
      } catch (const keys::TransientError&) {
        // A new server may be absent, or still leave another shard. The runner waits for it.
        if (!site_.routes->nodes()[index].is_off_ring) throw;
        nodes_.erase(index);
      }
    }
  }

  void connect(size_t index) {
    keys::Endpoint endpoint = endpoint_of_node(site_.servers[index].server(), kSurveyTime);
    endpoint.client_command = site_.client_command;
    endpoint.connection_name = redis::kInspectorName;
    NodeConnection& node = nodes_.try_emplace(index, site_, index, endpoint, once_).first->second;
    if (!node.node().is_off_ring) node.require_own_data();
    for (const auto& [other, earlier] : nodes_) {
      if (other != index) node.require_other_than(earlier);
    }
  }

  void sample(size_t index, NodeConnection& node) {
    const base::Instant deadline =
        common::monotonic_now() + base::Duration(kSurveyTime) / nodes_.size();
    uint64_t total = 0;
    for (const auto& size : node.sizes()) total += size.second;
    uint64_t seen = 0;
    uint64_t returning = 0;
    bool is_cut = false;
    std::map<size_t, Amount> leaving;
    std::set<std::pair<size_t, uint32_t>> tried;  // a target may lack a database
    node.scan([&](uint32_t database, keys::Words& page) {
      is_cut = seen >= kKeysInSurvey / nodes_.size() || common::monotonic_now() >= deadline;
      if (is_cut) return false;
      seen += page.size();
      for (const std::string& key : page) note_tag(key);
      std::erase_if(page, [&](const std::string& key) {
        const auto route = site_.routes->route_of(key);
        if (route && route->copy == index) ++returning;
        return !route || route->owner != index;
      });
      for (keys::KeyFacts& one : keys::describe_keys(node.keyspace(), database, std::move(page))) {
        const size_t target = site_.routes->route_of(one.key)->copy;
        leaving[target].add({1, one.bytes});
        if (nodes_.contains(target)) {
          NodeConnection& other = nodes_.at(target);
          if (tried.emplace(target, database).second)
            other.keyspace().ask(node.database_at(other, database), {"PING"});
          other.require_fit(node, database, one);
        }
        if (!keys::has_parts(one.type) && one.bytes > site_.max_key_bytes()) {
          refuse(keys::named_key(one.key) +
                 " has the type of a module, and needs more than a quarter of this proxy's "
                 "max_memory");
        }
        if (one.type == "string" && one.bytes > longest_string_.bytes) longest_string_ = one;
        if (one.bytes > largest_.bytes) largest_ = std::move(one);
      }
      return true;
    });
    is_estimate_ = is_estimate_ || is_cut;
    const double scale =
        is_cut && seen != 0 ? static_cast<double>(total) / static_cast<double>(seen) : 1;
    const auto scaled = [&](uint64_t count) {
      return static_cast<uint64_t>(static_cast<double>(count) * scale);
    };
    for (const auto& [target, amount] : leaving)
      arriving_[target].add({scaled(amount.keys), scaled(amount.bytes)});
    returning_[index] = scaled(returning);
  }

  std::string text_of(uint64_t keys) const {
    return (is_estimate_ ? "about " : "") + base::counted(keys, "key");
  }

  void tell_keys() {
    Amount all;
    for (const auto& [target, amount] : arriving_) all.add(amount);
    std::string line =
        fmt::format("migrates {} with {}", text_of(all.keys), base::format_bytes(all.bytes));
    if (largest_.exists) {
      line += fmt::format("; the largest{} is {} with {}", is_estimate_ ? " of a sample" : "",
                          keys::named_key(largest_.key), base::format_bytes(largest_.bytes));
    }
    survey_.lines.push_back(std::move(line));
    if (longest_string_.bytes <= kBlockingStringBytes) return;
    survey_.lines.push_back(
        keys::named_key(longest_string_.key) +
        " is a long string: its target and that server's replicas will answer nobody "
        "while they allocate it");
  }

  void note_tag(const std::string& key) {
    constexpr size_t kKeptBytes = 100;
    const auto tag = site_.routes->separable_tag_of(key);
    if (!tag) return;
    KeysOfTag& keys = tags_[ring::hash_of(ring::HashKind::kXxh3, *tag)];
    (site_.routes->will_be_sharded(key) ? keys.sharded : keys.other) = key.substr(0, kKeptBytes);
  }

  void tell_separated_tags() {
    constexpr size_t kNamedTags = 5;
    size_t count = 0;
    std::vector<std::string> pairs;
    for (const auto& [hash, one] : tags_) {
      if (one.sharded.empty() || one.other.empty() || ++count > kNamedTags) continue;
      pairs.push_back(keys::named_key(one.sharded) + " from " + keys::named_key(one.other));
    }
    if (count == 0) return;
    survey_.lines.push_back(
        fmt::format("sharded_prefixes separates the keys of {}{}, so a transaction or a script on "
                    "both can fail: {}{}",
                    is_estimate_ ? "at least " : "", base::counted(count, "hash tag"),
                    fmt::join(pairs, ", "), count > kNamedTags ? ", and more" : ""));
  }

  void tell_other_users(size_t index, NodeConnection& node) {
    keys::Keyspace& server = node.keyspace();
    const auto sizes = server.sizes();
    const std::string clients =
        server.ask(0, {server.client_command(), "LIST", "TYPE", "normal"}).text;
    if (auto line = site_.servers[index].describe_databases(sizes))
      survey_.lines.push_back(std::move(*line));
    const auto refusal = site_.servers[index].refusal_by_clients(clients, sizes);
    if (refusal && survey_.refusal.empty()) survey_.refusal = *refusal;
    const bool has_only_first = node.server().has_written_db && node.server().database == 0;
    const bool has_further = !sizes.empty() && sizes.rbegin()->first != 0;
    if (!site_.has_markers && has_only_first && has_further && survey_.refusal.empty()) {
      survey_.refusal = fmt::format(
          "{} has keys in database {}, which a proxy of release 0.3.0 would use and move despite "
          "db = 0. Upgrade all proxies first, and wait until quorate status shows cluster "
          "version 4",
          node.server().label, sizes.rbegin()->first);
    }
    const uint64_t writers = direct_writers(clients, site_.servers[index]);
    if (writers != 0 && node.node().is_owner) {
      survey_.lines.push_back(fmt::format(
          "{} has {} that bypassed the proxies to write; later writes that do so can be lost",
          node.server().label, base::counted(writers, "connection")));
    }
  }

  void tell_markers(NodeConnection& node) {
    if (!site_.has_markers && node.events() && node.may_make_events() && node.node().gets_copies) {
      survey_.lines.push_back(
          "below cluster version 4, subscribers may get keyspace events of the "
          "copies at " +
          node.server().label);
    }
    const auto error = node.publish({});
    if (!error) return;
    const std::string why = fmt::format(
        "{} refuses PUBLISH on the channels {}*, so keyspace events may be false or lost at the "
        "cutover ({})",
        node.server().label, cluster::kAckChannelPrefix, *error);
    node.events() ? refuse(why) : survey_.lines.push_back(why);
  }

  void tell_server(size_t index, NodeConnection& node, bool accepts_orphans) {
    const std::string& label = node.server().label;
    if (!node.node().gets_copies) return;
    const Amount amount = arriving_[index];
    const std::optional<uint64_t> room = node.room();
    survey_.lines.push_back(
        fmt::format("{} receives {} with {}, and has {}", label, text_of(amount.keys),
                    base::format_bytes(amount.bytes),
                    room ? "room for " + base::format_bytes(*room) : "no maxmemory"));
    if (room && amount.bytes > *room) {
      refuse(fmt::format("{} would receive {}, and has room for {}", label,
                         base::format_bytes(amount.bytes), base::format_bytes(*room)));
    }
    if (returning_[index] == 0) return;
    const std::string orphans =
        fmt::format("{} has {} that it would receive, and that no client sees now", label,
                    text_of(returning_[index]));
    survey_.lines.push_back(orphans);
    if (accepts_orphans || !survey_.refusal.empty()) return;
    survey_.refusal = orphans +
                      ". --delete-orphans deletes them; --keep-orphans makes them visible, except "
                      "where the pool has a key of that name";
  }

  NodePersistence persistence_of_node(size_t index, NodeConnection& node) {
    NodePersistence most{node.server().label,
                         persistence_at(node.keyspace(), site_.config_command)};
    for (const auto& plan : site_.replicas[index]) {
      try {
        keys::Keyspace replica(endpoint_of_node(*plan, kSurveyTime), once_);
        most.persistence =
            std::max(most.persistence, persistence_at(replica, site_.config_command));
      } catch (const keys::Error&) {
        continue;  // it has no copy that the migration could count on
      }
    }
    return most;
  }

  void tell_persistence(MigrationConsent consent) {
    std::vector<NodePersistence> nodes(site_.servers.size());
    bool saves = false;
    for (auto& [index, node] : nodes_) {
      nodes[index] = persistence_of_node(index, node);
      if (!node.node().gets_copies || consent.skips_saves) continue;
      saves = saves || cluster::has_files(nodes[index].persistence);
      if (nodes[index].persistence != cluster::Persistence::kUnknown) continue;
      if (!consent.has_saves) {
        saves = true;  // it may have files
        continue;
      }
      survey_.lines.push_back(nodes[index].address +
                              " does not answer CONFIG GET, so the migration may wait until "
                              "somebody makes it save; --no-save does not wait");
    }
    if (saves && !consent.has_saves) {
      survey_.lines.emplace_back(
          "below cluster version 4 the targets are not made to save, so a power failure soon after "
          "the migration can lose the migrated keys");
    } else if (saves) {
      survey_.lines.emplace_back(
          "the targets save one at a time, before the pause and before the sources delete their "
          "copies");
    }
    const std::optional<std::string> weak = loss_of_persistence(*site_.routes, nodes);
    if (!weak) return;
    survey_.lines.push_back(*weak + ", so a power failure can lose more of the migrated keys");
    if (!consent.is_forced && survey_.refusal.empty())
      survey_.refusal = *weak + ". Change its settings; --force migrates the keys anyway";
  }

  const MigrationSite& site_;
  keys::RetryPolicy once_;
  std::map<size_t, NodeConnection> nodes_;
  std::map<size_t, Amount> arriving_;
  std::map<size_t, uint64_t> returning_;
  std::map<uint64_t, KeysOfTag> tags_;  // by the hash of the tag; about kKeysInSurvey at most
  keys::KeyFacts largest_;
  keys::KeyFacts longest_string_;
  bool is_estimate_ = false;
  MigrationSurvey survey_;
};

}  // namespace

MigrationSurvey survey_migration(const MigrationSite& site, MigrationConsent consent) {
  return Surveyor(site).run(consent);
}

}  // namespace quorate::control
