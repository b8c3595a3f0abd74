// Tries the login and the rights of a later `pool reencrypt`, for `quorate apply`. Changes nothing.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "backends/redis/field_script.h"
#include "backends/wire/resp_write.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"

namespace quorate::backup {

namespace {

/// Returns false only if a short scan has seen all keys.
bool may_have_hashes(Keyspace& pool, const std::vector<std::string>& prefixes) {
  int pages_left = 1000;
  for (const auto& [database, size] : pool.sizes()) {
    std::string cursor = "0";
    do {
      const wire::RespTree page =
          pool.ask(database, {"SCAN", cursor, "COUNT", "1000", "TYPE", "hash"});
      if (page.elements.size() != 2 || --pages_left == 0) return true;
      cursor = page.elements[0].text;
      for (const wire::RespTree& key : page.elements[1].elements) {
        const auto covers = [&](const std::string& prefix) { return key.text.starts_with(prefix); };
        if (std::ranges::any_of(prefixes, covers)) return true;
      }
    } while (cursor != "0");
  }
  return false;
}

void try_rights_for_hashes(Keyspace& pool, const std::vector<std::string>& prefixes) {
  if (prefixes.empty()) return;
  const std::string key = trial_key(prefixes.front());
  for (const Words& command : {Words{"HSCAN", key, "0"},
                               Words{"EVAL", std::string(redis::kReplaceFields), "1", key, "0"}}) {
    if (pool.ask(0, command).is_error("NOPERM") && may_have_hashes(pool, prefixes))
      pool.require(0, command);
  }
}

void try_rights(keys::Server& pool, const std::vector<std::string>& prefixes) {
  const auto attempt = [&pool](const Words& command) {
    const wire::RespTree reply = pool.ask(command);
    // A denied EXEC gets an EXECABORT error that contains NOPERM.
    if (reply.is_error() && reply.text.contains("NOPERM")) pool.refuse(reply.text, command.front());
  };
  attempt({"INFO", "server"});
  attempt({"SCAN", "0", "COUNT", "1"});
  attempt({"MULTI"});
  attempt({"EXEC"});
  for (const std::string& prefix : prefixes) {
    const std::string key = trial_key(prefix);
    for (const Words& command : std::vector<Words>{{"GETRANGE", key, "0", "0"},
                                                   {"STRLEN", key},
                                                   {"WATCH", key},
                                                   {"GET", key},
                                                   {"MULTI"},
                                                   {"SET", key, "", "XX", "KEEPTTL"},
                                                   {"DISCARD"}}) {
      attempt(command);
    }
  }
}

void check_types(Keyspace& pool, const std::vector<std::string>& prefixes, const TypeCheck& check) {
  for (const auto& size : pool.sizes()) {
    pool.scan(size.first, [&](Words& keys) {
      std::erase_if(keys, [&](const std::string& key) {
        return std::ranges::none_of(prefixes,
                                    [&](const auto& one) { return key.starts_with(one); });
      });
      std::string requests;
      for (const std::string& key : keys) requests += wire::encode_command({"TYPE", key});
      const auto types = pool.ask_all(size.first, requests, keys.size());
      for (size_t i = 0; i < keys.size(); ++i) {
        if (const auto why = check(keys[i], types[i].text)) throw Error("the pool has " + *why);
      }
      return true;
    });
  }
}

}  // namespace

std::optional<std::string> refusal_for_reencrypt(const Options& options,
                                                 const std::vector<std::string>& prefixes,
                                                 const TypeCheck& check) {
  RetryPolicy retry_policy(std::chrono::seconds(5),
                           {[](const std::string&) {}, [] { return std::nullopt; }});
  try {
    PoolAccess pool = find_pool(options);
    // An earlier step may bring the key, or remove the backend.
    const bool is_whole = pool.policies.missing_key_ids.empty() && pool.absent_backend.empty();
    if (is_whole) pool = open_pool(options, retry_policy);
    if (pool.endpoint.is_memcached) require_own_listener(pool);
    pool.endpoint.is_raw = true;
    retry_policy.run([&] {
      keys::Server server(pool.endpoint);
      server.connection();
      if (!is_whole || pool.endpoint.is_memcached) return;
      try_rights(server, prefixes);
      PoolAccess hiding = pool;
      hide_own_events(hiding, retry_policy);
      Keyspace keyspace(hiding.endpoint, retry_policy);
      try_rights_for_hashes(keyspace, prefixes);
      if (check) check_types(keyspace, prefixes, check);
    });
  } catch (const Error& error) {
    return error.what();
  }
  return std::nullopt;
}

}  // namespace quorate::backup
