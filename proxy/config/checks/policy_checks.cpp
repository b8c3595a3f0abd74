// The cross-checks of a pool's compression, encryption, leases and near cache.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "backends/codec/value_codec.h"
#include "consensus/cluster/changes/prefix_lists.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/policies.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

std::string entry_path(std::string_view key, size_t index) {
  return fmt::format("{}.{}", key, index);
}

template <class Entry>
void check_entries(const std::string& key, const std::vector<Entry>& list, size_t max,
                   const TableFindings& table) {
  if (list.size() > max)
    return table.error(entry_path(key, max), fmt::format("{}: more than {} entries", key, max));
  for (size_t i = 0; i < list.size(); ++i) {
    if (std::ranges::find(list, list[i]) != list.begin() + static_cast<ptrdiff_t>(i))
      table.error(entry_path(key, i), key + ": the list has this entry twice");
  }
}

void check_prefix_list(const std::string& key, const std::vector<std::string>& list,
                       const PoolSettings& pool, const TableFindings& table) {
  constexpr size_t kLongestMemcachedKey = 250;
  check_entries(key, list, cluster::kMaxListedPrefixes, table);
  for (size_t i = 0; i < list.size(); ++i) {
    if (list[i].ends_with('*')) {
      table.warning(entry_path(key, i),
                    key + ": a prefix is no pattern, so this covers only keys with a \"*\" there");
    }
    if (pool.protocol != Protocol::kMemcached) continue;
    if (list[i].size() > kLongestMemcachedKey) {
      table.error(entry_path(key, i), key + ": a key of memcached has at most 250 bytes");
    } else if (list[i].contains(' ')) {
      table.warning(entry_path(key, i), key + ": no key of memcached's text commands has a blank");
    }
  }
}

void check_exceptions(const cluster::ExceptionList& list,
                      const std::vector<std::string>& exceptions,
                      const std::vector<std::string>& prefixes, const PoolSettings& pool,
                      const TableFindings& table) {
  if (!table.are_valid({list.key})) return;
  check_prefix_list(list.key, exceptions, pool, table);
  for (size_t i = 0; i < std::min(exceptions.size(), cluster::kMaxListedPrefixes); ++i) {
    const auto refuse = [&](std::string_view why) {
      table.error(entry_path(list.key, i), fmt::format("{}: {} {}", list.key, why, list.list_key));
    };
    const auto is_wider = [&](const std::string& prefix) {
      return exceptions[i].starts_with(prefix);
    };
    // Leases have no stages, so a prefix inside a new exception would lack them for a moment.
    const auto is_inside = [&](const std::string& prefix) {
      return list.feature ? prefix == exceptions[i] : prefix.starts_with(exceptions[i]);
    };
    if (std::ranges::any_of(prefixes, is_inside)) {
      refuse("this covers a whole entry of");
    } else if (std::ranges::none_of(prefixes, is_wider)) {
      refuse("this exempts no key: it must begin with an entry of");
    }
  }
}

void check_encryption(Scope scope, const PoolSettings& pool, const TableFindings& table) {
  check_entries("encrypt_keys", ids_of_entries(pool.encrypt_keys), cluster::kMaxEncryptionKeys,
                table);
  for (size_t i = 0; i < pool.encrypt_keys.size() && scope == Scope::kProxy; ++i) {
    if (!pool.encrypt_keys[i].starts_with(kKeyIdMark)) continue;
    table.error(entry_path("encrypt_keys", i),
                "encrypt_keys: a proxy needs the key itself, not its id; write \"${file:/path}\"");
  }
  if (pool.encrypt_prefixes.empty()) {
    if (pool.encrypt_keys.empty()) return;
    return table.warning("encrypt_keys",
                         "encrypt_keys: nothing is encrypted without encrypt_prefixes; [\"\"] "
                         "there means all keys");
  }
  if (pool.encrypt_keys.empty()) {
    table.error("encrypt_prefixes",
                "encrypt_prefixes: needs encrypt_keys = [\"${file:/path}\"]; `openssl rand -base64 "
                "32` prints a new key");
  }
  if (pool.limits.max_value <= codec::kMaxOverhead) {
    table.error("max_value", fmt::format("max_value: no encrypted value fits, because encryption "
                                         "adds {} bytes",
                                         codec::kMaxOverhead));
  }
  const cluster::KeyPolicies policies = pool.policies();
  for (size_t i = 0; i < pool.encrypt_prefixes.size(); ++i) {
    const auto has_both = [&](const cluster::ListedPrefix& listed) {
      const cluster::KeyPolicy policy = policies.of(listed.prefix);
      return listed.prefix.starts_with(pool.encrypt_prefixes[i]) && policy.compress &&
             policy.encrypt;
    };
    if (std::ranges::none_of(policies.prefixes, has_both)) continue;
    table.error(entry_path("encrypt_prefixes", i),
                "encrypt_prefixes: compress_prefixes has some of these keys, too; an encrypted "
                "value is never compressed, because its length could reveal its content");
  }
}

/// The lists of the pool that has a key apply to it.
void check_encryption_under_rules(const Settings& settings, const PoolSettings& pool,
                                  const TableFindings& table) {
  for (size_t i = 0; i < pool.rules.size(); ++i) {
    const RuleSettings& rule = pool.rules[i];
    const PoolSettings* target = settings.find_pool(rule.pool);
    if (target == nullptr ||
        !newly_plain_keys(pool.policies(), target->policies(), pool.prefix_rules(), rule.prefix)) {
      continue;
    }
    table.rule(i).error("pool",
                        "pool: this rule sends keys under encrypt_prefixes to a pool that would "
                        "store them as plaintext; encrypt them in that pool, too");
  }
}

bool share_a_database(const PoolSettings& pool, const PoolSettings& other) {
  const auto is_same = [](const BackendSettings& ours, const BackendSettings& theirs) {
    return ours.address == theirs.address && ours.database() == theirs.database();
  };
  return std::ranges::find_first_of(pool.backends, other.backends, is_same) != pool.backends.end();
}

void check_encryption_on_shared_servers(const Settings& settings, const PoolSettings& pool,
                                        const TableFindings& table) {
  if (pool.encrypt_prefixes.empty()) return;
  for (const PoolSettings& other : settings.pools) {
    if (!newly_plain_keys(pool.policies(), other.policies()) || !share_a_database(pool, other))
      continue;
    return table.warning("encrypt_prefixes",
                         "encrypt_prefixes: the pool " + other.name +
                             " uses the same server, and would store these keys as plaintext");
  }
}

/// Returns why the pool cannot have the list.
std::optional<std::string> refusal_of_list(const cluster::PrefixList& list,
                                           const PoolSettings& pool) {
  if (pool.discovery == Discovery::kCluster) return R"(is not available with discovery "cluster")";
  if (pool.reads == Reads::kReplica)
    return R"(is not available with reads "replica", because a replica may have an old value)";
  if (pool.reads == Reads::kNearest)
    return R"(is not available with reads "nearest", because a replica may have an old value)";
  cluster::PoolSpec spec;
  spec.consistency = pool.consistency;
  spec.placement = pool.placement_spec();
  return list.refusal_for(spec);
}

/// A rule is the usual way to exempt some keys from [""], so that entry gets no warning.
void check_list_under_rules(const cluster::PrefixList& list, const Settings& settings,
                            const PoolSettings& pool, const TableFindings& table) {
  const cluster::KeyPolicies policies = pool.policies();
  const std::vector<cluster::PrefixRule> rules = pool.prefix_rules();
  for (size_t i = 0; i < pool.rules.size(); ++i) {
    const RuleSettings& rule = pool.rules[i];
    const PoolSettings* target = settings.find_pool(rule.pool);
    const bool is_held = rule.pool.empty() && rule.consistency == Consistency::kAll;
    const auto loses_list = [&](const std::string& entry) {
      const std::string& key = entry.starts_with(rule.prefix) ? entry : rule.prefix;
      if (entry.empty() || !key.starts_with(entry) ||
          cluster::rule_for(rules, key)->prefix != rule.prefix) {
        return false;
      }
      return target != nullptr ? !list.covers(target->policies(), key)
                               : is_held && !list.allows_all;
    };
    if (std::ranges::none_of(list.in(policies), loses_list)) continue;
    if (is_held) {
      table.rule(i).warning("consistency", fmt::format("consistency: {} does not apply to the keys "
                                                       "of a rule with \"all\"",
                                                       list.key));
    } else {
      table.rule(i).warning("pool",
                            fmt::format("pool: this rule sends keys under {} to a pool that "
                                        "does not list them; only that pool's list applies",
                                        list.key));
    }
  }
}

void check_leases(const Settings& settings, const PoolSettings& pool, const TableFindings& table) {
  if (table.are_valid({"lease_wait", "lease_timeout"}) &&
      pool.limits.lease_timeout <= pool.limits.lease_wait) {
    table.error(table.first_set("lease_timeout", "lease_wait"),
                fmt::format("lease_timeout ({}) must be above lease_wait ({})",
                            text_of(pool.limits.lease_timeout), text_of(pool.limits.lease_wait)));
  }
  if (pool.lease_prefixes.empty()) return;
  if (pool.reads == Reads::kEarly) {
    table.warning("reads",
                  "reads: with \"early\", a failover may lose a lease that a reader has got, as in "
                  "an \"async\" pool; a stale fill can then stay");
  }
  const cluster::KeyPolicies ours = pool.policies();
  for (const PoolSettings& other : settings.pools) {
    const cluster::KeyPolicies theirs = other.policies();
    const auto is_covered = [&](const std::string& prefix) {
      return ours.lease_prefix_number(prefix) == 0 || theirs.lease_prefix_number(prefix) != 0;
    };
    if ((std::ranges::all_of(pool.lease_prefixes, is_covered) &&
         std::ranges::all_of(other.lease_except, is_covered)) ||
        !share_a_database(pool, other))
      continue;
    return table.warning("lease_prefixes",
                         "lease_prefixes: the pool " + other.name +
                             " uses the same server without this list; a DEL through it revokes "
                             "no lease");
  }
}

void check_delete_replay(const Settings& settings, const PoolSettings& pool,
                         const TableFindings& table) {
  if (pool.protocol != Protocol::kMemcached || !pool.limits.replay_deletes) return;
  for (const PoolSettings& other : settings.pools) {
    if (other.name == pool.name || !share_a_database(pool, other)) continue;
    return table.warning(
        "replay_deletes",
        "replay_deletes: the pool " + other.name +
            " uses the same server; too many kept deletes end in a flush_all there");
  }
}

void check_leases_and_near_cache(const Settings& settings, const PoolSettings& pool,
                                 const TableFindings& table) {
  if (pool.protocol != Protocol::kRedis ||
      !table.are_valid({"protocol", "lease_prefixes", "near_cache_prefixes"})) {
    return;
  }
  check_prefix_list("lease_prefixes", pool.lease_prefixes, pool, table);
  check_exceptions(cluster::kLeaseExceptions, pool.lease_except, pool.lease_prefixes, pool, table);
  check_prefix_list("near_cache_prefixes", pool.near_cache_prefixes, pool, table);
  if (std::max({pool.lease_prefixes.size(), pool.near_cache_prefixes.size(), pool.rules.size()}) >
      cluster::kMaxListedPrefixes) {
    return;
  }
  for (const cluster::PrefixList& list : cluster::kPrefixLists) {
    if (list.in(pool.policies()).empty()) continue;
    if (const auto why = refusal_of_list(list, pool)) {
      table.error(list.key, fmt::format("{}: {}", list.key, *why));
    } else if (settings.cluster.grouped() && pool.discovery != Discovery::kNone) {
      table.warning(list.key, fmt::format("{}: the cluster does not keep the lists of a pool with "
                                          "discovery; give every proxy the same list",
                                          list.key));
    }
    check_list_under_rules(list, settings, pool, table);
  }
  check_leases(settings, pool, table);
  if (table.is_set("near_cache_size") && settings.max_memory != 0 &&
      pool.limits.near_cache_size > settings.max_memory / 8) {
    table.warning("near_cache_size",
                  "near_cache_size: all near caches together get at most an eighth of max_memory");
  }
}

void check_sharded_prefixes(const Settings& settings, Scope scope, const PoolSettings& pool,
                            const TableFindings& table) {
  if (!table.are_valid({"protocol", "backends", "sharded_prefixes", "default_shard"})) return;
  check_prefix_list("sharded_prefixes", pool.sharded_prefixes, pool, table);
  const auto refuse = [&](const std::string& why) {
    table.error("sharded_prefixes", "sharded_prefixes: " + why);
  };
  if (pool.placement_spec().shards_all_keys()) {
    if (!pool.default_shard.empty())
      table.warning("default_shard", "default_shard has no effect: all keys are sharded");
  } else if (pool.is_quorum()) {
    refuse(R"(needs consistency "none", "async" or "all")");
  } else if (pool.distribution != Distribution::kRing) {
    refuse(R"(needs distribution "ring")");
  } else if (pool.discovery != Discovery::kNone) {
    refuse("with discovery, the servers decide placement");
  } else if (pool.resolve == Resolve::kAll) {
    refuse(R"(with resolve = "all", no server stays to be the default shard)");
  } else if (!pool.default_shard.empty() && pool.default_backend() == nullptr) {
    table.error(
        "default_shard",
        "default_shard: must be the name or the address of one of the backends, and no spare");
  } else if (pool.default_shard.empty() && scope == Scope::kProxy && !settings.cluster.grouped() &&
             pool.ring_nodes().size() > 1) {
    table.warning("sharded_prefixes",
                  "sharded_prefixes: the first backend has all other keys; set default_shard, so "
                  "that the order of the backends does not matter");
  }
}

}  // namespace

void check_policies(const Settings& settings, Scope scope, const PoolSettings& pool,
                    const TableFindings& table) {
  check_sharded_prefixes(settings, scope, pool, table);
  check_leases_and_near_cache(settings, pool, table);
  check_delete_replay(settings, pool, table);
  if (!table.are_valid({"protocol", "compress_prefixes", "encrypt_prefixes", "encrypt_keys"}))
    return;
  check_prefix_list("compress_prefixes", pool.compress_prefixes, pool, table);
  check_prefix_list("encrypt_prefixes", pool.encrypt_prefixes, pool, table);
  check_exceptions(cluster::kCompressExceptions, pool.compress_except, pool.compress_prefixes, pool,
                   table);
  check_exceptions(cluster::kEncryptExceptions, pool.encrypt_except, pool.encrypt_prefixes, pool,
                   table);
  if (std::max({pool.compress_except.size(), pool.encrypt_except.size(),
                pool.compress_prefixes.size(), pool.encrypt_prefixes.size(), pool.rules.size()}) >
      cluster::kMaxListedPrefixes) {
    return;
  }
  check_encryption(scope, pool, table);
  check_encryption_under_rules(settings, pool, table);
  check_encryption_on_shared_servers(settings, pool, table);
  if (!pool.compress_prefixes.empty() &&
      pool.limits.max_hooked_reply() < codec::kMinCompressedValue + limits::kReplyFraming) {
    table.warning("max_split",
                  "max_split: is too small to read any value that is compressed (1KiB or more)");
  }
  if (settings.cluster.grouped() && pool.discovery != Discovery::kNone &&
      !pool.policies().prefixes.empty()) {
    table.warning(table.first_set("encrypt_prefixes", "compress_prefixes"),
                  "the cluster does not keep the lists of a pool with discovery: give every proxy "
                  "the same lists and keys, one stage after the other");
  }
}

}  // namespace quorate::config
