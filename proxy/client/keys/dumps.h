// Reads Redis keys by DUMP, as records with one RESTORE. That is many times cheaper than KeyReader,
// but only a server of the same or a newer release accepts such a record.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "proxy/client/keys/keyspace.h"

namespace quorate::keys {

struct KeyFacts {
  std::string key;
  bool exists = false;
  std::string type{};
  uint64_t bytes = 0;  ///< in the server's memory
  Words usage{};       ///< the arguments of RESTORE for its frequency or its idle time, or none
};

/// Returns what the server's eviction policy knows about a key: "FREQ" or "IDLETIME". Returns "" if
/// the server does not tell.
std::string usage_kind_at(Keyspace& server);

/// Returns the facts of each key, in their order. The size of a collection is estimated from a few
/// elements. No command counts as a use of the key. `usage_kind` comes from usage_kind_at().
std::vector<KeyFacts> describe_keys(Keyspace& server, uint32_t database, Words keys,
                                    const std::string& usage_kind = {});
/// Makes the sizes exact. The server visits each element, so the keys should be small together.
void measure_keys(Keyspace& server, uint32_t database, std::span<KeyFacts> keys);

/// Returns a record for each key. A key that changes meanwhile may get its old value with its new
/// expiry. `has_exact_expiry`: the server has PEXPIRETIME.
std::vector<Record> dump_records(Keyspace& server, uint32_t database,
                                 std::span<const KeyFacts> keys, bool has_exact_expiry);

/// Returns true if `error` says that a server cannot read a dump.
bool is_refusal_of_dump(std::string_view error);

}  // namespace quorate::keys
