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
  bool is_stream = false;
  bool is_hash = false;
  uint64_t bytes = 0;  ///< in the server's memory
};

/// Returns the facts of each key, in their order. With `is_exact`, the server measures each element
/// of a collection, and not only a sample.
std::vector<KeyFacts> describe_keys(Keyspace& server, uint32_t database, Words keys, bool is_exact);

/// Returns a record for each key. A key that changes meanwhile may get its old value with its new
/// expiry. `has_exact_expiry`: the server has PEXPIRETIME.
std::vector<Record> dump_records(Keyspace& server, uint32_t database,
                                 std::span<const KeyFacts> keys, bool has_exact_expiry);

/// Returns true if `error` says that a server cannot read a dump.
bool is_refusal_of_dump(std::string_view error);

}  // namespace quorate::keys
