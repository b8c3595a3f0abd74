#include "proxy/control/apply/reload_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/config/address.h"
#include "proxy/config/diff.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/login.h"
#include "proxy/config/policies.h"
#include "proxy/config/reload.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::control {

namespace {

constexpr const char* kAfterRenaming = "  (when quorate apply changes its name)";
constexpr const char* kOnlyForClients = "  (only the name that clients ask for)";
constexpr const char* kNotServed = "  (this proxy does not serve the pool now)";
constexpr const char* kSameDatabase = "  (database 0 stays; with a db, clients can use no other)";
/// The agreed keys that have no row in agreed_settings().
constexpr std::array kAgreedPoolKeys{"consistency", "replicas", "rule",  "backends",
                                     "compress",    "encrypt",  "lease", "near_cache"};
constexpr std::array kAgreedBackendKeys{"address", "name",  "weight",        "zone",
                                        "spare",   "shard", "replicate_from"};

/// Returns "backends" for "backends[a].weight". A list of prefixes counts without its suffix.
std::string_view table_key(std::string_view key) {
  return key.substr(0, std::min({key.find('['), key.find("_prefixes"), key.find("_except")}));
}

/// Returns true if the cluster keeps this key of a pool's table.
bool is_agreed_key(std::string_view key, const config::ClusterSettings& cluster) {
  for (const AgreedSetting& setting : agreed_settings()) {
    if (setting.key == key) return cluster.may_vote() || !setting.is_of_probes();
  }
  if (key.find('[') == key.npos) return std::ranges::contains(kAgreedPoolKeys, table_key(key));
  return std::ranges::contains(kAgreedBackendKeys, key.substr(key.rfind('.') + 1));
}

std::string line_in_cluster(const config::Change& change, const config::ClusterSettings& cluster,
                            const cluster::ClusterMap& map, const std::vector<Difference>& drift) {
  std::string_view key = change.path;
  if (!key.starts_with("pool.") || key.find('.', 5) == key.npos) return config::render(change);
  const std::string_view pool = key.substr(5, key.find('.', 5) - 5);
  key.remove_prefix(5 + pool.size() + 1);
  const auto is_its = [&](const Difference& one) { return one.pool == pool && one.key == key; };
  if (key == "encrypt_keys" && std::ranges::any_of(drift, is_its))
    return change.text() + "  (loaded; quorate apply makes the cluster use them)";
  if (!is_agreed_key(key, cluster)) return config::render(change);
  const cluster::Pool* agreed = map.find_pool(pool);
  if (agreed == nullptr) return change.text();
  if (agreed->is_released()) return change.text() + "  (not applied: the pool was released)";
  const bool differs = std::ranges::any_of(drift, [&](const Difference& one) {
    return one.pool == pool && table_key(one.key) == table_key(key);
  });
  return differs ? base::text_of(base::ErrorKind::kLeftToApply, {change.text()})
                 : change.text() + "  (the cluster has this already)";
}

/// Returns true if the change gives discovery to a pool that the cluster has removed.
bool discovers_removed_pool(const config::Change& change, const config::Settings& running,
                            const cluster::ClusterMap& map) {
  return map.cluster && std::ranges::any_of(running.pools, [&](const config::PoolSettings& pool) {
           const std::string path = "pool." + pool.name;
           return pool.discovery == config::Discovery::kNone &&
                  map.find_pool(pool.name) == nullptr &&
                  (change.path == path + ".discovery" || change.path == path + ".sentinel_name");
         });
}

/// Returns true if the change gives a pool with resolve = "all" another DNS name.
bool adds_dns_name(const config::Change& change, const config::Settings& wanted) {
  for (const config::PoolSettings& pool : wanted.pools) {
    const std::string path = "pool." + pool.name + ".backends";
    for (const config::BackendSettings& entry : pool.backends) {
      if (!config::is_expanded(pool, entry)) continue;
      const std::string added =
          "+ " + (entry.secrets.contains("address") ? "(secret)" : entry.address.text()) + " ";
      if (change.path == path ? (change.what + " ").starts_with(added)
                              : change.path == fmt::format("{}[{}].address", path, entry.name)) {
        return true;
      }
    }
  }
  return false;
}

/// Returns true if the change is of a sentinel_name that only Sentinel clients use.
bool renames_emulated_primary(const config::Change& change, const config::Settings& wanted) {
  return std::ranges::any_of(wanted.pools, [&change](const config::PoolSettings& pool) {
    return pool.discovery == config::Discovery::kNone &&
           change.path == "pool." + pool.name + ".sentinel_name";
  });
}

/// Returns true if the change only writes `db = 0`. A client of another database is then closed, so
/// it misses no key silently. After a removal it would miss those that a migration has left behind.
bool keeps_database(const config::Change& change, const config::Settings& running,
                    const config::Settings& wanted) {
  const auto has_db = [&change](const config::Settings& settings, std::optional<uint32_t> db) {
    return std::ranges::any_of(settings.pools, [&](const config::PoolSettings& pool) {
      return std::ranges::any_of(pool.backends, [&](const config::BackendSettings& entry) {
        return entry.db == db &&
               change.path == fmt::format("pool.{}.backends[{}].db", pool.name, entry.name);
      });
    });
  };
  return change.path.ends_with("].db") && has_db(running, std::nullopt) && has_db(wanted, 0);
}

void add_listener_lines(const config::Settings& running, const config::PoolSettings& pool,
                        std::vector<std::string>& lines) {
  for (const config::PoolSettings& old : running.pools) {
    const auto was_old = [&old](const config::Address& address) {
      return std::ranges::contains(old.listen, address.text(), &config::Address::text);
    };
    if (old.name == pool.name || std::ranges::none_of(pool.listen, was_old)) continue;
    lines.push_back(base::text_of(
        base::ErrorKind::kOtherPool,
        {fmt::format("pool.{}.listen: takes an address of pool {}", pool.name, old.name)}));
  }
}

uint32_t database_of(const config::PoolSettings& pool, const std::string& address,
                     const std::string& name) {
  const auto parsed = config::parse_address(address);
  return parsed.ok() ? config::database_for(pool, parsed.value(), name).value_or(0) : 0;
}

/// The two files alone do not show all: a backend may get a new name, or have no entry.
void add_database_lines(const config::PoolSettings& old, const config::PoolSettings& next,
                        const PoolComparison& pool, std::vector<std::string>& lines) {
  for (const NodeMatch& node : pool.nodes) {
    if (!node.current) continue;
    for (const cluster::BackendSpec& server : node.current->servers) {
      const uint32_t was = database_of(old, server.address, server.name);
      const uint32_t is =
          database_of(next, server.address, node.is_renamed ? node.wanted->name : server.name);
      const std::string line =
          fmt::format("pool.{}.backends[{}].db: {} -> {}", next.name,
                      pool.secrets.contains(server.name) ? "(secret)" : server.name, was, is);
      const auto is_the_same = [&line](const std::string& one) { return one.starts_with(line); };
      if (was == is || std::ranges::any_of(lines, is_the_same)) continue;
      lines.push_back(line + (node.is_renamed ? kAfterRenaming : ""));
    }
  }
}

/// A line of databases_of(). The address and the name may be secrets, so it has their hashes.
struct DatabaseLine {
  std::string server;
  std::string name;
  std::string db;
};

DatabaseLine database_line(const config::PoolSettings& pool, const config::BackendSettings& entry) {
  const auto hash = [&pool](const std::string& text) {
    return fmt::format("{:016x}", ring::hash_of(ring::HashKind::kXxh3, pool.name + "\n" + text));
  };
  return {hash(entry.address.text()), hash(entry.name), std::to_string(entry.database())};
}

std::vector<DatabaseLine> database_lines_in(std::string_view text) {
  std::vector<DatabaseLine> lines;
  while (!text.empty()) {
    DatabaseLine& line = lines.emplace_back();
    line.server = base::cut_at(text, ' ');
    line.name = base::cut_at(text, ' ');
    line.db = base::cut_at(text, '\n');
  }
  return lines;
}

/// Returns the line of `former` whose `db` the entry `own` has replaced, or nullptr. Several
/// backends may share a server, and an entry may have got another name.
const DatabaseLine* replaced_line(const DatabaseLine& own, const std::vector<DatabaseLine>& former,
                                  const std::vector<DatabaseLine>& present) {
  const auto has_database = [](const std::vector<DatabaseLine>& lines, const DatabaseLine& line) {
    return std::ranges::any_of(lines, [&line](const DatabaseLine& one) {
      return one.server == line.server && one.db == line.db;
    });
  };
  const DatabaseLine* dropped = nullptr;
  for (const DatabaseLine& line : former) {
    if (line.server != own.server) continue;
    if (line.name == own.name) return line.db == own.db ? nullptr : &line;
    if (!has_database(present, line)) dropped = &line;
  }
  return has_database(former, own) ? nullptr : dropped;
}

/// Returns true if `next` has no entry for the backend of the entry `old`. An entry with another
/// name will do, if it has the same address and database.
bool has_left(const config::BackendSettings& old, const cluster::BackendSpec& backend,
              const config::PoolSettings& next) {
  bool has_address = false;
  for (const config::BackendSettings& entry : next.backends) {
    if (entry.address.text() != backend.address) continue;
    if (entry.name == backend.name) return false;
    has_address = true;
  }
  return !has_address ||
         (old.name == backend.name &&
          config::database_for(next, old.address, old.name).value_or(0) != old.database());
}

/// Only a cluster rolls key policies out, and it keeps no pool with discovery.
PolicyReplacement replacement_by_reload(const config::Settings& running,
                                        const config::PoolSettings& pool) {
  const config::PoolSettings* old = running.find_pool(pool.name);
  if (old == nullptr || old->protocol != pool.protocol ||
      (running.cluster.grouped() && old->discovery == config::Discovery::kNone &&
       pool.discovery == config::Discovery::kNone)) {
    return {};
  }
  return judge_replacement(pool.name, old->policies(), pool.policies());
}

/// Returns true if the reload itself gives more keys of a running pool leases.
bool adds_lease_prefix(const config::Settings& running, const config::PoolSettings& pool) {
  const config::PoolSettings* old = running.find_pool(pool.name);
  if (old == nullptr || (running.cluster.grouped() && pool.discovery == config::Discovery::kNone)) {
    return false;
  }
  const cluster::KeyPolicies before = old->policies();
  const cluster::KeyPolicies after = pool.policies();
  const auto is_new = [&](const std::string& key) {
    return before.lease_prefix_number(key) == 0 && after.lease_prefix_number(key) != 0;
  };
  return std::ranges::any_of(after.lease_prefixes, is_new) ||
         std::ranges::any_of(before.lease_except, is_new);
}

void keep_leaving_keys(const config::PoolSettings& old, const cluster::KeyPolicies& agreed,
                       config::PoolSettings& next) {
  const std::vector<cluster::KeyId> kept = config::ids_of_entries(next.encrypt_keys);
  next.leaving_keys.clear();
  for (const auto* entries : {&old.encrypt_keys, &old.leaving_keys}) {
    for (const std::string& entry : *entries) {
      const auto id = config::id_of_entry(entry);
      if (id && std::ranges::contains(agreed.key_ids, *id) && !std::ranges::contains(kept, *id))
        next.leaving_keys.push_back(entry);
    }
  }
}

}  // namespace

bool redirects_pool(const std::string& line) {
  if (line.ends_with(kOnlyForClients) || line.ends_with(kSameDatabase) ||
      line.ends_with(kNotServed))
    return false;
  const std::string path = line.substr(0, line.find(": "));
  return base::tells_of(line, base::ErrorKind::kNewDnsName) ||
         std::ranges::any_of(std::array{"].db", ".discovery", ".sentinel_name", ".resolve"},
                             [&](const char* key) { return path.ends_with(key); });
}

std::optional<std::string> refusal_for_hidden_keys(const std::vector<std::string>& lines) {
  for (const std::string& line : lines) {
    if (!redirects_pool(line) || line.ends_with(kAfterRenaming)) continue;
    return "clients would not find their keys after this change: " +
           line.substr(0, line.find("  (")) +
           ". Correct the file; quorate reload --allow-hidden-keys applies it anyway";
  }
  return std::nullopt;
}

std::string databases_of(const config::Settings& settings) {
  std::string text;
  for (const config::PoolSettings& pool : settings.pools) {
    if (pool.protocol != config::Protocol::kRedis) continue;
    for (const config::BackendSettings& entry : pool.backends) {
      const DatabaseLine line = database_line(pool, entry);
      text += fmt::format("{} {} {}\n", line.server, line.name, line.db);
    }
  }
  return text.empty() ? "\n" : text;  // a data_dir without the file is one of release 0.3.0
}

std::optional<std::string> changed_database(std::string_view former,
                                            const config::Settings& settings) {
  const std::vector<DatabaseLine> known = database_lines_in(former);
  const std::vector<DatabaseLine> present = database_lines_in(databases_of(settings));
  for (const config::PoolSettings& pool : settings.pools) {
    if (pool.protocol != config::Protocol::kRedis) continue;
    for (const config::BackendSettings& entry : pool.backends) {
      if (const DatabaseLine* was = replaced_line(database_line(pool, entry), known, present)) {
        return fmt::format("a server of pool {} has had db {}, and the file says {}", pool.name,
                           was->db, entry.database());
      }
    }
  }
  return std::nullopt;
}

std::string rewrite_line(const std::string& pool) {
  return "pool." + pool +
         ": values that quorate pool reencrypt has not rewritten become unreadable";
}

std::optional<std::string> refusal_for_discovery(const config::Settings& running,
                                                 const config::Settings& wanted,
                                                 const cluster::ClusterMap& map) {
  const auto discovers = [](const auto& pool) {
    return pool.discovery != config::Discovery::kNone;
  };
  for (const config::PoolSettings& pool : wanted.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (!running.cluster.grouped() || old == nullptr || agreed == nullptr ||
        agreed->shards.empty() || discovers(*old) == discovers(pool)) {
      continue;
    }
    if (discovers(pool) && agreed->release != cluster::ReleaseStage::kReleased) {
      return fmt::format("the cluster manages the servers: run quorate pool release -p {}{}",
                         pool.name, kBeforeThisFile);
    }
    if (discovers(pool) || !agreed->is_released()) continue;
    return fmt::format("the cluster still has the released pool: run quorate pool remove -p {}{}",
                       pool.name, kBeforeThisFile);
  }
  return std::nullopt;
}

std::optional<std::string> refusal_for_policies(const config::Settings& running,
                                                const config::Settings& wanted, bool force) {
  for (const config::PoolSettings& pool : wanted.pools) {
    PolicyReplacement replacement = replacement_by_reload(running, pool);
    if (!replacement.refusal.empty()) return std::move(replacement.refusal);
    if (force || !(replacement.needs_rewrite || replacement.stores_plaintext)) continue;
    return fmt::format("pool {}: {}. Run quorate apply in place of the reload", pool.name,
                       replacement.stores_plaintext
                           ? "this file ends the encryption of some keys"
                           : "this file needs all values to be rewritten first");
  }
  return std::nullopt;
}

std::vector<std::string> reload_lines(const config::Settings& running,
                                      const config::Settings& wanted,
                                      const cluster::ClusterMap& map) {
  const bool is_grouped = running.cluster.grouped();
  const std::vector<Difference> drift = drift_of(wanted, map);
  std::vector<std::string> lines;
  for (const config::Change& change :
       config::diff(running, config::with_probes_of_role(running, wanted))) {
    if (adds_dns_name(change, wanted)) {
      lines.push_back(base::text_of(base::ErrorKind::kNewDnsName, {change.text()}));
    } else {
      lines.push_back(is_grouped ? line_in_cluster(change, running.cluster, map, drift)
                                 : config::render(change));
      if (renames_emulated_primary(change, wanted)) lines.back() += kOnlyForClients;
      if (keeps_database(change, running, wanted)) lines.back() += kSameDatabase;
      if (is_grouped && discovers_removed_pool(change, running, map)) lines.back() += kNotServed;
    }
  }
  for (const config::PoolSettings& pool : wanted.pools) {
    add_listener_lines(running, pool, lines);
    const PolicyReplacement policies = replacement_by_reload(running, pool);
    if (policies.needs_rewrite) lines.push_back(rewrite_line(pool.name));
    if (policies.stores_plaintext)
      lines.push_back(base::text_of(base::ErrorKind::kStoresPlaintext,
                                    {"pool." + pool.name + ": ends encryption"}));
    if (adds_lease_prefix(running, pool)) {
      lines.push_back("pool." + pool.name +
                      ": under lease_prefixes, A SET WITHOUT A MISS BEFORE IT STORES NOTHING, and "
                      "deletes the key: list only cache-aside keys");
    }
  }
  if (!is_grouped) return lines;
  config::Settings next = wanted;
  keep_leaving_entries(running, map, next);
  for (const config::PoolSettings& pool : next.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (old != nullptr && agreed != nullptr)
      add_database_lines(*old, pool, compare_pool(next, pool, map, *agreed), lines);
  }
  return lines;
}

void keep_leaving_entries(const config::Settings& running, const cluster::ClusterMap& map,
                          config::Settings& next) {
  if (!running.cluster.grouped()) return;
  for (config::PoolSettings& pool : next.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (old == nullptr || agreed == nullptr) continue;
    std::multimap<std::string_view, const cluster::BackendSpec*> used;  // by address
    for (const auto& [serial, backend] : map.backends) {
      if (backend.pool == agreed->serial && backend.state != cluster::BackendState::kRemoved)
        used.emplace(backend.spec.address, &backend.spec);
    }
    std::vector<config::BackendSettings> leaving;
    for (const auto* entries : {&old->backends, &old->leaving_backends}) {
      for (const config::BackendSettings& entry : *entries) {
        const auto [first, end] = used.equal_range(entry.address.text());
        if (std::any_of(first, end,
                        [&](const auto& one) { return has_left(entry, *one.second, pool); }))
          leaving.push_back(entry);
      }
    }
    pool.leaving_backends = std::move(leaving);
    keep_leaving_keys(*old, agreed->spec.policies, pool);
  }
}

}  // namespace quorate::control
