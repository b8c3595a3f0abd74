#include "proxy/client/keys/dumps.h"

#include <algorithm>
#include <utility>

#include "backends/wire/resp_write.h"

namespace quorate::keys {

namespace {

uint64_t memory_usage_in(const RespTree& reply) {
  return static_cast<uint64_t>(std::clamp<int64_t>(reply.integer, 0, int64_t{1} << 48));
}

}  // namespace

std::string usage_kind_at(Keyspace& server) {
  const bool is_lfu = info_field(server.info("memory"), "maxmemory_policy").ends_with("lfu");
  const char* kind = is_lfu ? "FREQ" : "IDLETIME";
  return server.ask(0, {"OBJECT", kind, "~q:0"}).is_error() ? "" : kind;
}

std::vector<KeyFacts> describe_keys(Keyspace& server, uint32_t database, Words keys,
                                    const std::string& usage_kind) {
  const size_t step = usage_kind.empty() ? 2 : 3;
  std::string requests;
  for (const std::string& key : keys) {
    wire::append_command(requests, {"TYPE", key});
    wire::append_command(requests, {"MEMORY", "USAGE", key});
    if (!usage_kind.empty()) wire::append_command(requests, {"OBJECT", usage_kind, key});
  }
  // OBJECT fails if the server's eviction policy has changed. The keys then move without it.
  const std::vector<RespTree> replies =
      server.ask_all(database, requests, step * keys.size(), !usage_kind.empty());
  if (std::ranges::any_of(replies, [](const RespTree& one) { return one.is_error(); }))
    return describe_keys(server, database, std::move(keys));
  std::vector<KeyFacts> facts;
  facts.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    const std::string& type = replies[step * i].text;
    facts.push_back(
        {std::move(keys[i]), type != "none", type, memory_usage_in(replies[step * i + 1])});
    if (!usage_kind.empty() && replies[step * i + 2].kind == RespTree::Kind::kInteger)
      facts.back().usage = {usage_kind, replies[step * i + 2].text};
  }
  return facts;
}

void measure_keys(Keyspace& server, uint32_t database, std::span<KeyFacts> keys) {
  std::string requests;
  std::vector<KeyFacts*> asked;
  for (KeyFacts& one : keys) {
    if (!one.exists || one.type == "string") continue;
    wire::append_command(requests, {"MEMORY", "USAGE", one.key, "SAMPLES", "0"});
    asked.push_back(&one);
  }
  const std::vector<RespTree> replies = server.ask_all(database, requests, asked.size());
  for (size_t i = 0; i < asked.size(); ++i) asked[i]->bytes = memory_usage_in(replies[i]);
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
    // To RESTORE, 0 means never. It adds its clock to a lifetime, and that sum must not overflow.
    const int64_t latest = has_exact_expiry ? INT64_MAX : INT64_MAX / 2;
    const int64_t time = expiry < 0 ? 0 : std::clamp<int64_t>(expiry, 1, latest);
    Words& words = record.commands.emplace_back(Words{"RESTORE", record.key, std::to_string(time)});
    words.push_back(std::move(dump.text));
    if (expiry >= 0 && has_exact_expiry) words.emplace_back("ABSTTL");
    words.insert(words.end(), keys[i].usage.begin(), keys[i].usage.end());
    words.emplace_back("REPLACE");
  }
  return records;
}

bool is_refusal_of_dump(std::string_view error) {
  return error.contains("ERR DUMP payload version") || error.contains("ERR Bad data format");
}

}  // namespace quorate::keys
