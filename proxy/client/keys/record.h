// Record: one Redis key, as the ordinary commands that make it. Unlike the output of DUMP, these
// work in a pool of any mode and on an older server. Only the types of modules need RESTORE.
//
// The first command (SET, DEL or RESTORE) replaces whatever the key holds, so a record can be
// written twice. Equal values give equal commands. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/client/keys/input.h"

namespace quorate::keys {

using Words = std::vector<std::string>;

struct Record {
  std::string key;
  std::vector<Words> commands;  ///< empty if the key does not exist
  int64_t expires_ms = -1;      ///< since 1970; -1 for never

  bool exists() const { return !commands.empty(); }
  bool is_string() const { return exists() && commands[0].front() == "SET"; }
  bool is_stream() const { return commands.size() > 1 && commands[1].front() == "XADD"; }
  bool is_hash() const { return commands.size() > 1 && commands[1].front() == "HSET"; }
  size_t bytes() const;
};

/// Calls `visit` with the value of a string, or with each value of a hash. `record` is a Record.
void for_each_value(auto& record, auto visit) {
  if (record.is_string()) visit(record.commands[0][2]);
  for (auto& words : record.commands) {
    for (size_t i = 3; words.front() == "HSET" && i < words.size(); i += 2) visit(words[i]);
  }
}

/// `type` is the reply to TYPE. Returns the command whose reply is the size of the key's value.
Words command_to_measure(std::string_view type, const std::string& key);
/// Returns the command that reads the whole value at one moment.
Words command_to_read(std::string_view type, const std::string& key);
/// Returns the record for the reply to command_to_read().
Record record_of(std::string_view type, const std::string& key, RespTree value, int64_t expires_ms);

// record_of() and read_parts() share these.
using EntryId = std::pair<uint64_t, uint64_t>;
EntryId entry_id(std::string_view text);
bool is_collection(std::string_view type);
/// Appends the commands that add the elements in a reply, such as that of HGETALL.
void add_collection(std::string_view type, RespTree value, Record& record);
/// Appends the last commands of a stream. `stream` is the reply to XINFO STREAM FULL.
void add_stream_counters(RespTree& stream, Record& record);

/// Stands for a key that was read in parts, wherever these begin and end.
struct Digest {
  /// Fields of a hash that expire at `horizon_ms` or earlier are left out.
  void add(const Record& part, int64_t horizon_ms = 0);

  uint64_t elements = 0;
  uint64_t groups = 0;    ///< of a stream, with its last id
  uint64_t counters = 0;  ///< of a stream; Redis 6 has none
  uint64_t list_length = 0;
  int64_t expires_ms = -1;
};

bool are_alike(const Digest& one, const Digest& other, int64_t slack_ms);
/// Returns true if the records have the same value, and expire within `slack_ms` of each other.
/// The values of modules are not compared, because equal values may have different dumps.
bool are_alike(const Record& one, const Record& other, int64_t slack_ms);
bool expire_alike(int64_t one_ms, int64_t other_ms, int64_t slack_ms);
/// Returns true if the key, or each field of its hash, expires at `now_ms` or earlier.
bool has_expired(const Record& record, int64_t now_ms);
/// Returns true for two hashes that differ only in fields that expire at `now_ms` or earlier.
bool have_same_lasting_fields(
    const Record& one, const Record& other, int64_t now_ms,
    const std::function<bool(std::string_view, std::string_view)>& is_same_value = std::equal_to());

/// Moves the times at which the record's key and its fields expire, for a server with another
/// clock.
void shift_expiry(Record& record, int64_t by_ms);

void append_words(std::string& out, const Words& words);

}  // namespace quorate::keys
