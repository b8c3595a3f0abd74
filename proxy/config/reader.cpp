#include "proxy/config/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <span>
#include <type_traits>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/config/checks/own_member.h"
#include "proxy/config/choices.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/schema.h"
#include "proxy/config/text_of.h"
#include "proxy/config/value_reader.h"

namespace quorate::config {
namespace {

template <class Owner>
constexpr bool kIsTop = std::is_same_v<Owner, Settings>;

constexpr std::array<std::string_view, 6> kTables{"log",      "admin", "cluster",
                                                  "observer", "tls",   "pool"};

bool is_table_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestPoolName &&
         std::ranges::all_of(name, base::is_name_character);
}

/// Returns the end of the message about an unknown key, or an empty string. `known` has the keys of
/// its table.
std::string hint_for(const Entry& entry, std::span<const std::string_view> known, bool is_top) {
  const auto is_known = [&](std::string_view key) { return std::ranges::contains(known, key); };
  const std::string same(foreign_key(entry.key));
  if (is_known(same)) return "; quorate calls it \"" + same + "\"";
  if ((entry.key == "tls" || same == "tls") && is_known("backend_tls")) {
    return "; write backend_tls = \"NAME\" for the servers, and listen = { address = \"…\", tls = "
           "\"NAME\" } for the clients";
  }
  if (table_of_key(same) == kTableOfTlsKeys) {
    return "; quorate calls it \"" + same + "\", in " + std::string(kTableOfTlsKeys);
  }
  const std::string home = table_of_key(entry.key);
  if (entry.value.table() == nullptr && !home.empty()) return "; it belongs to " + home;
  const std::string near(nearest(entry.key, known));
  if (is_top && std::ranges::contains(kTables, near)) {
    return "; did you mean [" + near +
           (near == "pool" || near == "tls" || near == "observer" ? ".NAME]?" : "]?");
  }
  return near.empty() ? "" : "; did you mean \"" + near + "\"?";
}

class SettingsReader : public ValueReader {
 public:
  using ValueReader::ValueReader;

  Settings read_document(const Table& document, Scope scope);

 private:
  template <class Owner>
  void read_keys(const Table& table, Owner& owner, const std::string& path,
                 const std::string& where);
  template <class Owner>
  void read_entry(const Entry& entry, const Key<Owner>& key, Owner& owner, const std::string& path);
  template <class Owner>
  void report_unknown(const Entry& entry, const std::string& path, const std::string& where);
  template <class Owner>
  void report_missing(const Table& table, const Location& location, const std::string& path,
                      const std::string& where);
  template <class Owner>
  void read_table(const Entry& entry, Owner& owner);

  template <class Owner>
  std::vector<const Entry*> named_tables(const Entry& entry, const std::string& noun);
  CredentialSettings read_credential(const Entry& entry);
  TlsSettings read_profile(const Entry& entry);
  PoolSettings read_pool(const Entry& entry);
  void fill_dependent_defaults(PoolSettings& pool, const std::string& path);
  void fill_probes(PoolSettings& pool, const Table& table, const ClusterSettings& cluster,
                   Scope scope);
  void join_listed_shards(PoolSettings& pool, const std::string& path);
  void refuse_other_protocol(const PoolSettings& pool, const std::string& path);
  template <class Owner>
  void refuse_keys_of_other_protocol(Protocol protocol, const std::string& path);

  using ValueReader::read;
  void read(const Value& value, const Field& field, std::vector<Address>& target);
  void read(const Value& value, const Field& field, std::vector<BackendSettings>& target);
  void read(const Value& value, const Field& field, std::vector<RuleSettings>& target) {
    read_tables(value, field, target, "a rule", "this rule");
  }
  void read(const Value& value, const Field& field, std::vector<OperatorSettings>& target) {
    read_tables(value, field, target, "an operator", "this operator");
  }
  template <class Owner>
  void read_tables(const Value& value, const Field& field, std::vector<Owner>& target,
                   const std::string& any_table, const std::string& this_table);
  std::optional<Address> read_listener(const Value& value, const Field& field);
  BackendSettings read_backend(const Value& value, const Field& field);

  /// A list inside `backends`, as a range of PoolSettings::backends.
  struct ShardList {
    size_t first = 0;
    size_t count = 0;
  };

  std::vector<ShardList> shard_lists_;  // of the pool that is being read
  /// The probe settings of the voters: their defaults, or the keys in [cluster], where release
  /// 0.3.0 had them.
  PoolSettings voters_probes_ = default_probes_of_voters();
};

// ---- tables and keys

template <class Owner>
void SettingsReader::read_keys(const Table& table, Owner& owner, const std::string& path,
                               const std::string& where) {
  const auto keys = keys_of<Owner>();
  for (const Entry& entry : table.entries) {
    const auto key = std::find_if(keys.begin(), keys.end(), [&](const Key<Owner>& known) {
      return known.name == entry.key || (!entry.key.empty() && known.former_name == entry.key);
    });
    if (key != keys.end() && key->name != entry.key && table.find(key->name) != nullptr) {
      findings_.error(entry.key_location, toml_string(entry.key) + " is the former name of " +
                                              toml_string(key->name) + "; set only one of them");
    } else if (key != keys.end()) {
      read_entry(entry, *key, owner, path);
    } else if (std::is_same_v<Owner, ClusterSettings> && is_probe_key(entry.key)) {
      const auto of_pool = keys_of<PoolSettings>();
      read_entry(entry, *std::ranges::find(of_pool, entry.key, &Key<PoolSettings>::name),
                 voters_probes_, path);
    } else if (!kIsTop<Owner> || !std::ranges::contains(kTables, entry.key)) {
      report_unknown<Owner>(entry, path, where);
    }
  }
}

template <class Owner>
void SettingsReader::read_entry(const Entry& entry, const Key<Owner>& key, Owner& owner,
                                const std::string& path) {
  const std::string full = (path.empty() ? "" : path + ".") + std::string(key.name);
  locations_.set(full, entry.value.location);
  std::visit(
      [&](auto member) {
        auto& target = field_of(owner, member);
        using T = std::remove_reference_t<decltype(target)>;
        std::string example;
        if constexpr (!std::is_same_v<T, std::vector<Address>> &&
                      !std::is_same_v<T, std::vector<BootstrapMember>> &&
                      !std::is_same_v<T, std::vector<OperatorSettings>> &&
                      !std::is_same_v<T, std::vector<RuleSettings>> &&
                      !std::is_same_v<T, std::vector<BackendSettings>>) {
          const Owner defaults{};
          example = toml_of(field_of(defaults, member));
        }
        read(entry.value, Field{entry.key, key.traits, full, owner.secrets, example}, target);
      },
      key.member);
  if (owner.secrets.contains(entry.key)) owner.secrets.names.emplace(key.name);  // a former name
}

template <class Owner>
void SettingsReader::report_unknown(const Entry& entry, const std::string& path,
                                    const std::string& where) {
  const bool table = entry.value.table() != nullptr;
  std::vector<std::string_view> known = names_of_keys<Owner>();
  if (kIsTop<Owner>) known.insert(known.end(), kTables.begin(), kTables.end());

  const std::string message =
      table ? "unknown table [" + (path.empty() ? "" : path + ".") + entry.key + "]"
            : "unknown key " + toml_string(entry.key) + (where.empty() ? "" : " in " + where);
  findings_.error(entry.key_location, message + hint_for(entry, known, kIsTop<Owner>));
}

template <class Owner>
void SettingsReader::report_missing(const Table& table, const Location& location,
                                    const std::string& path, const std::string& where) {
  for (const Key<Owner>& key : keys_of<Owner>()) {
    if (!key.traits.required || table.find(key.name) != nullptr) continue;
    findings_.error(location, where + " has no \"" + std::string(key.name) + "\"");
    locations_.mark_invalid(path + "." + std::string(key.name));
  }
}

template <class Owner>
void SettingsReader::read_table(const Entry& entry, Owner& owner) {
  locations_.set(entry.key, entry.key_location);
  if (const Table* table = entry.value.table()) {
    read_keys(*table, owner, entry.key, "[" + entry.key + "]");
  } else {
    findings_.error(entry.key_location,
                    toml_string(entry.key) + " is a table: write [" + entry.key + "]");
  }
}

Settings SettingsReader::read_document(const Table& document, Scope scope) {
  Settings settings;
  read_keys(document, settings, "", "");
  for (const Entry& entry : document.entries) {
    if (entry.key == "log") read_table(entry, settings.log);
    if (entry.key == "admin") read_table(entry, settings.admin);
    if (entry.key == "cluster") read_table(entry, settings.cluster);
    if (entry.key == "observer") {
      for (const Entry* one : named_tables<CredentialSettings>(entry, "credential"))
        settings.cluster.credentials.push_back(read_credential(*one));
    }
    if (entry.key == "tls") {
      for (const Entry* one : named_tables<TlsSettings>(entry, "profile"))
        settings.tls.push_back(read_profile(*one));
    }
    if (entry.key == "pool") {
      for (const Entry* one : named_tables<PoolSettings>(entry, "pool"))
        settings.pools.push_back(read_pool(*one));
    }
  }
  find_own_member(settings.cluster, scope, environment_, locations_, findings_);
  for (PoolSettings& pool : settings.pools) {
    const Entry* entry = document.find("pool")->value.table()->find(pool.name);
    if (pool.discovery == Discovery::kNone && entry->value.table() != nullptr)
      fill_probes(pool, *entry->value.table(), settings.cluster, scope);
  }
  if (settings.pools.empty() && !findings_.has_errors()) {
    findings_.error({}, "there is no pool: nothing to serve; add a [pool.NAME]");
  }
  return settings;
}

/// Returns the tables [pool.NAME] or [tls.NAME], and reports everything else below `entry`.
template <class Owner>
std::vector<const Entry*> SettingsReader::named_tables(const Entry& entry,
                                                       const std::string& noun) {
  const std::string header = "[" + entry.key + ".NAME]";
  if (entry.value.table() == nullptr) {
    findings_.error(entry.key_location, "a " + noun + " needs a name: write " + header);
    return {};
  }
  std::vector<const Entry*> tables;
  const auto names = names_of_keys<Owner>();
  for (const Entry& one : entry.value.table()->entries) {
    if (one.value.table() == nullptr) {
      findings_.error(
          one.key_location,
          std::ranges::contains(names, one.key)
              ? fmt::format("{} must be inside a {}: write {}", toml_string(one.key), noun, header)
              : fmt::format("a {} is a table: write [{}.{}]", noun, entry.key, one.key));
      continue;
    }
    if (!is_table_name(one.key)) {
      findings_.error(
          one.key_location,
          fmt::format("a {}'s name must be 1 to {} characters from A-Z a-z 0-9 \"_\" \"-\"", noun,
                      kLongestPoolName));
    }
    tables.push_back(&one);
  }
  return tables;
}

CredentialSettings SettingsReader::read_credential(const Entry& entry) {
  CredentialSettings credential{.name = entry.key};
  const std::string path = "observer." + entry.key;
  const std::string where = "[" + path + "]";
  locations_.set(path, entry.key_location);
  read_keys(*entry.value.table(), credential, path, where);
  report_missing<CredentialSettings>(*entry.value.table(), entry.key_location, path, where);
  return credential;
}

TlsSettings SettingsReader::read_profile(const Entry& entry) {
  TlsSettings profile{.name = entry.key};
  const std::string path = "tls." + entry.key;
  locations_.set(path, entry.key_location);
  if (entry.key == kNoTls) {
    findings_.error(entry.key_location,
                    "a profile cannot be named \"none\": that word turns TLS off");
  }
  read_keys(*entry.value.table(), profile, path, "[" + path + "]");
  return profile;
}

PoolSettings SettingsReader::read_pool(const Entry& entry) {
  PoolSettings pool;
  pool.name = entry.key;
  const std::string path = "pool." + entry.key;
  const std::string where = "[" + path + "]";
  locations_.set(path, entry.key_location);
  const Table& table = *entry.value.table();
  read_keys(table, pool, path, where);
  report_missing<PoolSettings>(table, entry.key_location, path, where);
  fill_dependent_defaults(pool, path);
  join_listed_shards(pool, path);
  if (locations_.is_valid(path + ".protocol")) refuse_other_protocol(pool, path);
  return pool;
}

void SettingsReader::fill_dependent_defaults(PoolSettings& pool, const std::string& path) {
  const PoolSettings defaults = default_pool(pool.protocol, pool.distribution);
  if (!locations_.is_set(path + ".hash")) pool.hash = defaults.hash;
  if (!locations_.is_set(path + ".hash_tag")) pool.hash_tag = defaults.hash_tag;
  pool.follows_busy_threshold =
      pool.consistency == Consistency::kAll && !locations_.is_set(path + ".busy_timeout");
  if (!locations_.is_set(path + ".replicas") && pool.is_quorum())
    pool.replicas = trusts_servers(pool.consistency) ? 3 : cluster::kByzantineReplicas;
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    BackendSettings& backend = pool.backends[i];
    if (locations_.is_set(path + ".backends." + std::to_string(i) + ".name")) continue;
    backend.name = default_backend_name(backend.address, pool.distribution);
    if (backend.secrets.contains("address")) backend.secrets.names.insert("name");
  }
}

/// Decides which probe settings the file gives to a cluster. A file of release 0.3.0 keeps its
/// meaning: a key in [cluster] comes before the pool's, and `eject_after` does not reach the
/// voters.
void SettingsReader::fill_probes(PoolSettings& pool, const Table& table,
                                 const ClusterSettings& cluster, Scope scope) {
  for (const Key<PoolSettings>& key : keys_of<PoolSettings>()) {
    if (!is_probe_key(key.name)) continue;
    const std::string name(key.name);
    const Entry* own = table.find(name);
    if (own != nullptr && scope == Scope::kPools && !cluster.grouped())
      pool.probe_keys_to_apply.insert(name);
    if (!cluster.may_vote()) continue;
    if (const Entry* former = key.former_name.empty() ? nullptr : table.find(key.former_name)) {
      findings_.warning(former->key_location,
                        former->key + " has no effect in a cluster; delete it, or write " + name);
    }
    if (own != nullptr && !locations_.is_set("cluster." + name)) continue;
    if (voters_probes_.secrets.contains(name)) pool.secrets.names.insert(name);
    std::visit(
        [&](auto member) {
          const auto& value = field_of(voters_probes_, member);
          if (std::exchange(field_of(pool, member), value) == value || own == nullptr) return;
          findings_.warning(own->key_location,
                            name + " has no effect while [cluster] has that key for all pools");
        },
        key.member);
  }
}

void SettingsReader::refuse_other_protocol(const PoolSettings& pool, const std::string& path) {
  refuse_keys_of_other_protocol<PoolSettings>(pool.protocol, path);
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    refuse_keys_of_other_protocol<BackendSettings>(pool.protocol,
                                                   path + ".backends." + std::to_string(i));
  }
}

template <class Owner>
void SettingsReader::refuse_keys_of_other_protocol(Protocol protocol, const std::string& path) {
  for (const Key<Owner>& key : keys_of<Owner>()) {
    const std::string full = path + "." + std::string(key.name);
    if (!key.traits.only || *key.traits.only == protocol || !locations_.is_set(full)) continue;
    findings_.error(locations_.of(full, full), std::string(key.name) + ": only a " +
                                                   std::string(choice_text(*key.traits.only)) +
                                                   " pool has this key; this pool is " +
                                                   std::string(choice_text(protocol)));
  }
}

// ---- addresses and backends

void SettingsReader::read(const Value& value, const Field& field, std::vector<Address>& target) {
  const Array* list = value.array();
  const auto is_listener = [&](const Value& one) {
    return field.traits.takes_listeners && one.table() != nullptr;
  };
  if (list == nullptr && !is_listener(value) &&
      !std::holds_alternative<std::string>(value.content)) {
    return refuse_type(value, field, "an address or a list of addresses");
  }
  if (list != nullptr && list->empty() && !field.traits.may_be_empty) {
    return fail(value, field, "the list is empty");
  }
  const Array single = list == nullptr ? Array{value} : Array{};
  target.clear();
  for (const Value& element : list == nullptr ? single : *list) {
    const std::string path = field.path + "." + std::to_string(target.size());
    locations_.set(path, element.location);
    const Field own{field.key, field.traits, path, field.secrets, field.default_text};
    const auto address =
        is_listener(element) ? read_listener(element, own) : read_address(element, own);
    if (!address) locations_.mark_invalid(field.path);
    target.push_back(address.value_or(Address{}));
  }
}

void SettingsReader::read(const Value& value, const Field& field,
                          std::vector<BackendSettings>& target) {
  const Array* list = value.array();
  if (list == nullptr) {
    return refuse_type(value, field, "a list of backends, as in [\"127.0.0.1:6379\"]");
  }
  if (list->empty()) return fail(value, field, "the list is empty");
  target.clear();
  const auto add = [&](const Value& element) {
    const std::string path = field.path + "." + std::to_string(target.size());
    target.push_back(read_backend(element, Field{field.key, field.traits, path, field.secrets}));
  };
  for (const Value& element : *list) {
    const Array* servers = element.array();
    if (servers == nullptr) {
      add(element);
      continue;
    }
    if (servers->empty()) fail(element, field, "a shard needs at least one server");
    shard_lists_.push_back({.first = target.size(), .count = servers->size()});
    for (const Value& server : *servers) add(server);
  }
}

template <class Owner>
void SettingsReader::read_tables(const Value& value, const Field& field, std::vector<Owner>& target,
                                 const std::string& any_table, const std::string& this_table) {
  const std::string wanted = "tables, each written [[" + field.path + "]]";
  const Array* list = value.array();
  if (list == nullptr) return refuse_type(value, field, wanted);
  for (const Value& element : *list) {
    if (element.table() == nullptr) return refuse_type(element, field, wanted);
    const std::string path = field.path + "." + std::to_string(target.size());
    locations_.set(path, element.location);
    read_keys(*element.table(), target.emplace_back(), path, any_table);
    report_missing<Owner>(*element.table(), element.location, path, this_table);
  }
}

/// The servers of one list belong to the shard that its first server names, and have its weight and
/// its database unless they say otherwise.
void SettingsReader::join_listed_shards(PoolSettings& pool, const std::string& path) {
  for (const ShardList& list : std::exchange(shard_lists_, {})) {
    for (size_t i = list.first + 1; i < list.first + list.count; ++i) {
      const BackendSettings& first = pool.backends[list.first];
      BackendSettings& server = pool.backends[i];
      const std::string own = path + ".backends." + std::to_string(i);
      if (!server.shard.empty() && server.shard != first.shard_name()) {
        findings_.error(locations_.of(own + ".shard", own),
                        "shard: the first server of a list names the shard of that list");
      }
      server.shard = first.shard_name();
      if (first.secrets.contains(first.shard.empty() ? "name" : "shard")) {
        server.secrets.names.insert("shard");
      }
      if (!locations_.is_set(own + ".weight")) server.weight = first.weight;
      if (!locations_.is_set(own + ".db")) server.db = first.db;
    }
  }
  for (BackendSettings& server : pool.backends) {
    if (server.shard == server.name) server.shard.clear();
  }
}

std::optional<Address> SettingsReader::read_listener(const Value& value, const Field& field) {
  ListenerTable listener;
  read_keys(*value.table(), listener, field.path, "a listener");
  report_missing<ListenerTable>(*value.table(), value.location, field.path, "this listener");
  if (!listener.secrets.names.empty()) field.secrets.names.emplace(field.key);
  if (!locations_.is_valid(field.path + ".address")) {
    locations_.mark_invalid(field.path);
    return std::nullopt;
  }
  listener.address.tls = listener.tls;
  return listener.address;
}

BackendSettings SettingsReader::read_backend(const Value& value, const Field& field) {
  BackendSettings backend;
  locations_.set(field.path, value.location);
  if (const Table* table = value.table()) {
    read_keys(*table, backend, field.path, "a backend");
    report_missing<BackendSettings>(*table, value.location, field.path, "this backend");
  } else if (std::holds_alternative<std::string>(value.content)) {
    locations_.set(field.path + ".address", value.location);
    const Key<BackendSettings>& key = keys_of<BackendSettings>().front();
    SecretKeys secrets;  // receives the list's key, "backends", in place of "address"
    read(value, Field{field.key, key.traits, field.path + ".address", secrets}, backend.address);
    if (!secrets.names.empty()) backend.secrets.names.insert(std::string(key.name));
  } else {
    refuse_type(value, field, "addresses or tables with an \"address\"");
  }
  return backend;
}

}  // namespace

PoolSettings default_probes_of_voters() {
  const cluster::DetectionSpec spec;
  return {.probe_interval = std::chrono::milliseconds(spec.interval_ms),
          .probe_timeout = std::chrono::milliseconds(spec.deadline_ms),
          .probe_failures = spec.count};
}

Settings read_settings(const Table& document, Scope scope, const Environment& environment,
                       Findings& findings, Locations& locations) {
  return SettingsReader(environment, findings, locations).read_document(document, scope);
}

}  // namespace quorate::config
