// Keyspace: lists, looks for and writes the keys of a Redis pool or server. KeyReader reads them.
// Each function repeats its commands after a transient error.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::keys {

class Keyspace {
 public:
  Keyspace(const Endpoint& endpoint, RetryPolicy& retry_policy)
      : server_(endpoint), retry_policy_(retry_policy) {}

  const std::string& name() const { return server_.name(); }
  const std::string& client_command() const { return server_.client_command(); }
  /// See Endpoint::hides_misses.
  void hide_misses() { server_.hide_misses(); }
  /// Returns the reply to one command, which may be an error.
  RespTree ask(uint32_t database, const Words& command);
  /// Like ask(), but throws if the reply is an error.
  RespTree require(uint32_t database, const Words& command);
  /// Sends `count` requests at once, and returns their replies. Throws if one is an error, unless
  /// `allows_errors`.
  std::vector<RespTree> ask_all(uint32_t database, std::string_view requests, size_t count,
                                bool allows_errors = false);
  /// Returns a section of INFO.
  std::string info(const std::string& section);
  /// Returns the number of databases that a client can select.
  uint32_t count_databases();
  /// Returns the databases that have keys, each with an estimate of their number. A byzantine pool
  /// gives no estimate, because its INFO rests on single servers.
  std::map<uint32_t, uint64_t> sizes();
  /// Returns the sum of sizes().
  uint64_t size();

  /// Passes every key that exists throughout to `visit`, in pages, and some keys twice. Stops if
  /// `visit` returns false.
  void scan(uint32_t database, const std::function<bool(Words&)>& visit);
  /// Works like scan(), for a quorum pool. `types` has the type of each small key, and "" for the
  /// others. Calls `on_restart` before the scan begins again. `visit` must not use this object.
  void scan_with_types(uint32_t database,
                       const std::function<void(const Words& keys, const Words& types)>& visit,
                       const std::function<void()>& on_restart);
  /// Returns for each key whether it exists.
  std::vector<bool> exist(uint32_t database, const Words& keys);
  /// Writes the records. A record of a key that does not exist deletes the key. A RESTORE without
  /// REPLACE leaves an existing key alone.
  void write(uint32_t database, std::span<const Record> records);

 private:
  /// Sets `types`, if it is given and the pool tells them, before each call of `visit`.
  void scan(uint32_t database, const std::function<bool(Words&)>& visit,
            const std::function<void()>& on_restart, Words* types);
  void write_once(std::span<const Record> records);

  Server server_;
  RetryPolicy& retry_policy_;
};

/// Returns true for the keys that quorate itself keeps on servers.
bool is_reserved(std::string_view key);

}  // namespace quorate::keys
