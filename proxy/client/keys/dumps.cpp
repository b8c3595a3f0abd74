#include "proxy/client/keys/dumps.h"

#include <algorithm>
#include <utility>

#include "backends/wire/resp_write.h"

namespace quorate::keys {

std::vector<KeyFacts> describe_keys(Keyspace& server, uint32_t database, Words keys,
                                    bool is_exact) {
  std::string requests;
  for (const std::string& key : keys) {
    wire::append_command(requests, {"TYPE", key});
    wire::append_command(requests, {"MEMORY", "USAGE", key, "SAMPLES", is_exact ? "0" : "5"});
  }
  const std::vector<RespTree> replies = server.ask_all(database, requests, 2 * keys.size());
  std::vector<KeyFacts> facts;
  facts.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    const RespTree& type = replies[2 * i];
    const int64_t bytes = replies[2 * i + 1].integer;
    facts.push_back({std::move(keys[i]), type.text != "none", type.text == "stream",
                     type.text == "hash",
                     static_cast<uint64_t>(std::clamp<int64_t>(bytes, 0, int64_t{1} << 48))});
  }
  return facts;
}

std::vector<Record> dump_records(Keyspace& server, uint32_t database,
                                 std::span<const KeyFacts> keys, bool has_exact_expiry) {
  std::string requests;
  for (const KeyFacts& one : keys) {
    wire::append_command(requests, {"DUMP", one.key});
    wire::append_command(requests, {has_exact_expiry ? "PEXPIRETIME" : "PTTL", one.key});
  }
  std::vector<RespTree> replies = server.ask_all(database, requests, 2 * keys.size());
  std::vector<Record> records;
  records.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    Record& record = records.emplace_back(Record{keys[i].key});
    RespTree& dump = replies[2 * i];
    const int64_t expiry = number_in(replies[2 * i + 1]);
    if (!dump.is_text() || expiry < -1) continue;
    // To RESTORE, 0 means never.
    Words& words = record.commands.emplace_back(Words{
        "RESTORE", record.key, std::to_string(expiry < 0 ? 0 : std::max<int64_t>(expiry, 1))});
    words.push_back(std::move(dump.text));
    if (expiry >= 0 && has_exact_expiry) words.emplace_back("ABSTTL");
    words.emplace_back("REPLACE");
  }
  return records;
}

bool is_refusal_of_dump(std::string_view error) {
  return error.find("ERR DUMP payload version") != std::string_view::npos ||
         error.find("ERR Bad data format") != std::string_view::npos;
}

}  // namespace quorate::keys
