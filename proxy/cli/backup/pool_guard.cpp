#include "proxy/cli/backup/pool_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <string>
#include <system_error>
#include <thread>

#include "backends/codec/value_codec.h"
#include "backends/redis/events/keyspace_event.h"
#include "consensus/cluster/consistency.h"
#include "proxy/cli/admin_access.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/config/address.h"
#include "proxy/quorum/limits.h"

namespace quorate::backup {

namespace {

/// A local address of the proxy's machine may belong to another server on this machine.
bool leads_to_proxy(const PoolAccess& pool, const Options& options, RetryPolicy& retry_policy) {
  constexpr std::chrono::seconds kTimeout{10};
  const config::Address& address = pool.endpoint.address;
  if (!config::is_loopback(address) && !config::is_wildcard_host(address)) return true;
  if (const auto admin = cli::admin_endpoint(options.admin);
      admin.ok() && !config::is_loopback(admin.value())) {
    const auto socket =
        client::BlockingSocket::connect(admin.value(), kTimeout, tls::Party::kAdmin);
    if (socket && !socket.value().ends_on_this_host()) return false;
  }
  if (pool.endpoint.is_memcached) return true;  // no reply names the proxy
  const std::string info = Keyspace(pool.endpoint, retry_policy).info("server");
  return !info_field(info, "quorate_version").empty() &&
         info_field(info, "process_id") == std::to_string(pool.process_id);
}

void require_small_string(const PoolAccess& pool, const Record& record) {
  if (record.is_string() && record.key.size() <= quorum::limits::kLargestByzantineKey) {
    const std::string& value = record.commands[0][2];
    const size_t overhead = codec::format_of(value) ? codec::kMaxOverhead : 0;
    if (value.size() <= quorum::limits::kLargestByzantineValue + overhead) return;
  }
  throw Error(fmt::format(
      "{} is {}, and {}, takes only strings of at most 1 MiB, with keys of at most 4 KiB",
      named_key(record.key), record.is_string() ? "too large" : "not a string",
      cluster::describe_pool(pool.holder_of(record.key), cluster::Consistency::kByzantine)));
}

/// Returns true if a primary has restarted, or a replica was promoted that may lack writes.
bool has_failed_over(const PoolAccess& before, const PoolAccess& after) {
  if (before.has_single_copies) return false;
  if (!before.awaits_replicas && before.failovers != after.failovers) return true;
  return std::ranges::any_of(before.primaries, [&](const auto& primary) {
    const std::string& address = primary.first;
    if (!after.primaries.contains(address)) {  // a migration may have removed the shard
      return !before.awaits_replicas && after.ended_migration == before.ended_migration;
    }
    return before.run_ids.contains(address) && after.run_ids.contains(address) &&
           before.run_ids.at(address) != after.run_ids.at(address);
  });
}

}  // namespace

PoolAccess open_pool(const Options& options, RetryPolicy& retry_policy) {
  PoolAccess pool = find_pool(options);
  require_all_backends(pool);
  if (!pool.policies.missing_key_ids.empty()) {
    throw Error(fmt::format("pool {}: the encrypt_keys of this proxy lacks the key {}", pool.name,
                            printable(pool.policies.missing_key_ids.front())));
  }
  if (leads_to_proxy(pool, options, retry_policy)) return pool;
  throw Error(fmt::format(
      "pool {} listens on {}, but from here that is not the proxy; run the command on the proxy's "
      "machine",
      pool.name, pool.endpoint.address.text()));
}

std::optional<std::string> hide_own_events(PoolAccess& pool, RetryPolicy& retry_policy,
                                           const std::optional<std::string>& listed_prefix) {
  if (pool.endpoint.is_memcached || pool.endpoint.is_quorum) return std::nullopt;
  const wire::RespTree reply =
      Keyspace(pool.endpoint, retry_policy).ask(0, {"CONFIG", "GET", redis::kEventSetting});
  const wire::RespTree* setting = reply.find(redis::kEventSetting);
  // The reply comes from a server of the entrance.
  if (setting != nullptr && !redis::makes_events(setting->text) && pool.entrance == pool.name)
    return std::nullopt;
  keys::Endpoint hiding = pool.endpoint;
  if (listed_prefix) hiding.hidden_events.emplace_back("set");
  if (setting != nullptr && redis::makes_miss_events(setting->text))
    hiding.hidden_events.emplace_back("keymiss");
  if (hiding.hidden_events.empty()) return std::nullopt;
  const std::string key = trial_key(listed_prefix.value_or(""));
  try {
    Keyspace(hiding, retry_policy)
        .require(0, listed_prefix ? Words{"SET", key, "", "XX", "KEEPTTL"} : Words{"TYPE", key});
  } catch (const Error& error) {
    return fmt::format("warning: subscribers may get keyspace events of this command: {}",
                       error.what());
  }
  pool.endpoint = std::move(hiding);
  return std::nullopt;
}

std::string trial_key(const std::string& prefix) {
  return prefix + "quorate" + std::string(redis::kTrialSuffix);
}

void require_all_backends(const PoolAccess& pool) {
  if (!pool.has_single_copies || pool.absent_backend.empty()) return;
  throw Error(fmt::format("pool {}: backend {} is ejected, so its keys would be missing", pool.name,
                          pool.absent_backend));
}

void require_own_listener(const PoolAccess& pool) {
  if (pool.entrance == pool.name) return;
  throw Error("pool " + pool.name + " needs a `listen` address to list its keys");
}

void require_same_backends(const PoolAccess& before, const Options& options,
                           const RetryPolicy& retry_policy) {
  if (!before.has_single_copies) return;
  if (retry_policy.has_repeated()) {
    // A backend may just have restarted, and the proxy learns that from its next health check.
    std::this_thread::sleep_for(2 * std::chrono::milliseconds(before.probe_interval_ms));
  }
  const PoolAccess after = find_pool(options);
  // Each step of a migration raises the epoch, but hides no key.
  const bool has_migrated = after.is_migrating || after.ended_migration != before.ended_migration;
  bool is_same = before.epoch == after.epoch || (has_migrated && !after.has_migration_problem);
  for (const auto& [address, run_id] : after.run_ids) {
    is_same =
        is_same && (!before.run_ids.contains(address) || before.run_ids.at(address) == run_id);
  }
  if (is_same) return;
  throw Error("the backends of pool " + before.name +
              " have changed or restarted meanwhile, so keys may be missing");
}

void require_no_lost_writes(const PoolAccess& before, const Options& options,
                            const RetryPolicy& retry_policy) {
  require_same_backends(before, options, retry_policy);
  if (!has_failed_over(before, find_pool(options))) return;
  throw Error("pool " + before.name + " has failed over meanwhile, so writes may be lost");
}

void require_same_ring(const PoolAccess& before, const PoolAccess& after) {
  if (before.ring_changes == after.ring_changes && before.rules == after.rules) return;
  throw Error("the ring or the rules of pool " + before.name +
              " have changed meanwhile, so keys may be missing; run the command again");
}

void require_replaceable(const std::string& file, const PoolAccess& pool) {
  std::error_code error;
  if (pool.unacknowledged_loss == 0 || (!std::filesystem::exists(file, error) && !error)) return;
  throw Error(
      fmt::format("pool {} has an unacknowledged loss, and {} may have the lost keys: name a new "
                  "file, or see `quorate status` first",
                  pool.name, file));
}

void require_same_policies(const PoolAccess& before, const PoolAccess& after) {
  if (before.policies.codec_epoch == after.policies.codec_epoch &&
      policies_in(before.policies).has_same_codec(policies_in(after.policies))) {
    return;
  }
  throw Error("the encryption or compression of pool " + before.name + " has changed meanwhile");
}

bool takes_parts(const PoolAccess& pool, const keys::LargeKey& large) {
  const std::string& holder = pool.holder_of(large.key);
  if (pool.byzantine_pools.contains(holder)) return false;
  // A quorum pool copies a whole stream for each XCLAIM, and HSCAN returns a whole hash there.
  const bool is_quorum = pool.quorum_pools.contains(holder);
  const cluster::KeyPolicy policy = pool.policies_for(large.key).of(large.key);
  if (large.type == "string") return !is_quorum && !policy;
  if (large.type == "hash") return !is_quorum || !policy;
  return !policy.encrypt && (large.type != "stream" || !is_quorum);
}

void require_storable(const PoolAccess& pool, const Record& record) {
  const std::string& key = record.key;
  if (!record.exists()) return;
  if (pool.byzantine_pools.contains(pool.holder_of(key))) require_small_string(pool, record);
  if (record.is_string() || record.is_hash() || !pool.policies_for(key).of(key).encrypt) return;
  throw Error(fmt::format(
      "{} is not a string or a hash, and the encrypt_prefixes of pool {} take only these",
      named_key(key), pool.holder_of(key)));
}

}  // namespace quorate::backup
