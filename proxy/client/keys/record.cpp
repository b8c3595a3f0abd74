#include "proxy/client/keys/record.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "backends/codec/value_codec.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/input.h"

namespace quorate::keys {

namespace {

using Element = std::pair<std::string, std::string>;

// The commands that make a stream, with its ids, groups, consumers and pending entries. Pure.

void add_group(RespTree& group, Record& record) {
  constexpr size_t kMaxClaims = 1000;
  const std::string& name = field(group, "name").text;
  record.commands.push_back(
      {"XGROUP", "CREATE", record.key, name, field(group, "last-delivered-id").text});
  for (RespTree& consumer : field(group, "consumers").elements) {
    const std::string& owner = field(consumer, "name").text;
    record.commands.push_back({"XGROUP", "CREATECONSUMER", record.key, name, owner});
    // A pending entry is its id, the time of its delivery, and the number of its deliveries.
    auto& pending = field(consumer, "pending").elements;
    for (size_t i = 0; i < pending.size();) {
      const std::string& time = element(pending[i], 1).text;
      const std::string& count = element(pending[i], 2).text;
      Words claim = {"XCLAIM", record.key, name, owner, "0"};
      do {
        claim.push_back(element(pending[i++], 0).text);
      } while (i < pending.size() && claim.size() < kMaxClaims &&
               element(pending[i], 1).text == time && element(pending[i], 2).text == count);
      claim.insert(claim.end(), {"TIME", time, "RETRYCOUNT", count, "FORCE", "JUSTID"});
      record.commands.push_back(std::move(claim));
    }
  }
  if (group.find("nacked-count") == nullptr) return;
  // Since Redis 8.8, a pending entry that was released has no consumer and no time.
  for (RespTree& pending : field(group, "pending").elements) {
    if (!element(pending, 1).text.empty() || element(pending, 2).text != "0") continue;
    record.commands.push_back({"XNACK", record.key, name, "FAIL", "IDS", "1",
                               element(pending, 0).text, "RETRYCOUNT", element(pending, 3).text,
                               "FORCE"});
  }
}

/// Appends the commands to `record`. `stream` is the reply to XINFO STREAM FULL, and is used up.
void add_stream_commands(RespTree& stream, Record& record) {
  const std::string& key = record.key;
  std::map<EntryId, Words> entries;
  for (RespTree& entry : field(stream, "entries").elements) {
    Words& words =
        entries[entry_id(element(entry, 0).text)] = {"XADD", key, element(entry, 0).text};
    for (RespTree& word : element(entry, 1).elements) words.push_back(std::move(word.text));
  }
  const size_t length = entries.size();
  const EntryId first = length == 0 ? EntryId{UINT64_MAX, UINT64_MAX} : entries.begin()->first;

  // A deleted entry may still be pending, but XCLAIM takes only an entry that exists. So a
  // stand-in is added, claimed and removed. A stream without entries needs one to exist at all.
  std::vector<Words> removals;
  for (RespTree& group : field(stream, "groups").elements) {
    for (RespTree& pending : field(group, "pending").elements) {
      const std::string& id = element(pending, 0).text;
      const bool is_new = entries.try_emplace(entry_id(id), Words{"XADD", key, id, "", ""}).second;
      if (is_new && entry_id(id) > first) removals.push_back({"XDEL", key, id});
    }
  }
  if (entries.empty()) entries[{0, 1}] = {"XADD", key, "0-1", "", ""};
  // Unlike XDEL, XTRIM does not raise the stream's highest deleted id.
  if (entries.size() > length + removals.size()) {
    removals.push_back({"XTRIM", key, "MAXLEN", std::to_string(length)});
  }

  for (auto& entry : entries) record.commands.push_back(std::move(entry.second));
  for (RespTree& group : field(stream, "groups").elements) add_group(group, record);
  for (Words& removal : removals) record.commands.push_back(std::move(removal));
  add_stream_counters(stream, record);
}

/// Returns the shortest text of a score. The versions of Redis print a score differently.
std::string shortest_score(const std::string& score) {
  double value = 0;
  if (std::from_chars(score.data(), score.data() + score.size(), value).ec != std::errc{}) {
    return score;
  }
  std::array<char, 32> text{};
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr};
}

bool are_commands_alike(const Words& one, const Words& other) {
  // Redis 6 does not have the last arguments of XSETID. Expiries have a slack.
  const std::string& verb = one.front();
  size_t count = std::max(one.size(), other.size());
  if (verb == "XSETID") count = std::min(one.size(), other.size());
  if (verb == "SET") count = 3;
  if (verb == "RESTORE" || verb == "PEXPIREAT") count = 2;
  return one.size() >= count && other.size() >= count &&
         std::equal(one.data(), one.data() + count, other.data());
}

/// Returns the scores and members of a sorted set, or nothing for another type. Its commands depend
/// on the server: their lengths on the texts of the scores, and the sign of a zero on the encoding.
std::vector<std::string_view> scored_members(const Record& record) {
  std::vector<std::string_view> all;
  for (const Words& words : record.commands) {
    for (size_t i = 2; words.front() == "ZADD" && i < words.size(); ++i) {
      all.push_back(std::string_view(words[i]).substr(i % 2 == 0 && words[i] == "-0" ? 1 : 0));
    }
  }
  return all;
}

/// Returns the value and the expiry of each field that has not expired at `now_ms`.
auto lasting_fields(const Record& hash, int64_t now_ms) {
  std::map<std::string_view, std::pair<std::string_view, std::string_view>> fields;
  for (const Words& words : hash.commands) {
    for (size_t i = 2; words.front() == "HSET" && i + 1 < words.size(); i += 2) {
      fields[words[i]].first = words[i + 1];
    }
    if (words.front() != "HPEXPIREAT") continue;
    fields[words.back()].second = words[2];
    if (base::parse_integer<int64_t>(words[2]).value_or(0) <= now_ms) fields.erase(words.back());
  }
  return fields;
}

uint64_t hash_of_words(const auto& words, uint64_t seed = 0) {
  for (const std::string_view word : words)
    seed = ring::hash_of(ring::HashKind::kXxh3, word) ^ std::rotl(seed * 0x9e3779b97f4a7c15, 31);
  return seed;
}

}  // namespace

EntryId entry_id(std::string_view text) {
  const size_t dash = text.find('-');
  const auto time = base::parse_integer<uint64_t>(text.substr(0, dash));
  const auto sequence = base::parse_integer<uint64_t>(text.substr(dash + 1));
  if (!time || !sequence)
    throw Error("\"" + printable(text) + "\" is not the id of an entry",
                "a stream has an entry without a valid id");
  return {*time, *sequence};
}

void add_stream_counters(RespTree& stream, Record& record) {
  const std::string& key = record.key;
  Words last = {"XSETID", key, field(stream, "last-generated-id").text};
  if (const RespTree* added = stream.find("entries-added")) {
    last.insert(last.end(), {"ENTRIESADDED", added->text, "MAXDELETEDID",
                             field(stream, "max-deleted-entry-id").text});
  }
  record.commands.push_back(std::move(last));
  // This comes last, because Redis 8 limits the number to that of the entries that were added.
  for (RespTree& group : field(stream, "groups").elements) {
    const RespTree* read = group.find("entries-read");
    if (read == nullptr || read->text.empty()) continue;
    record.commands.push_back({"XGROUP", "SETID", key, field(group, "name").text,
                               field(group, "last-delivered-id").text, "ENTRIESREAD", read->text});
  }
}

void add_collection(std::string_view type, RespTree value, Record& record) {
  // A quorum pool takes about 7,900 arguments in a command.
  constexpr size_t kMaxWords = 2000;
  constexpr size_t kMaxBytes = size_t{256} << 10;
  const bool has_pairs = type == "hash" || type == "zset";
  std::vector<Element> elements;
  for (size_t i = 0; i < value.elements.size(); i += has_pairs ? 2 : 1) {
    elements.emplace_back(std::move(element(value, i).text),
                          has_pairs ? std::move(element(value, i + 1).text) : std::string());
  }
  value = {};
  if (type == "hash" || type == "set") std::sort(elements.begin(), elements.end());
  const char* verb = type == "hash"   ? "HSET"
                     : type == "zset" ? "ZADD"
                     : type == "set"  ? "SADD"
                                      : "RPUSH";
  size_t bytes = kMaxBytes;
  for (auto& [first, second] : elements) {
    if (bytes >= kMaxBytes || record.commands.back().size() >= kMaxWords) {
      record.commands.push_back({verb, record.key});
      bytes = 0;
    }
    bytes += first.size() + std::max(second.size(), codec::decompression_work(second));
    Words& words = record.commands.back();
    if (type == "zset") words.push_back(shortest_score(second));
    words.push_back(std::move(first));
    if (type == "hash") words.push_back(std::move(second));
  }
}

bool is_collection(std::string_view type) {
  return type == "hash" || type == "list" || type == "set" || type == "zset";
}

void Digest::add(const Record& part, int64_t horizon_ms) {
  const auto add_element = [this](std::initializer_list<std::string_view> words, uint64_t seed) {
    elements += hash_of_words(words, seed);
  };
  expires_ms = part.expires_ms;
  for (const auto& [name, content] : lasting_fields(part, horizon_ms))
    add_element({name, content.first, content.second}, 1);
  const std::vector<std::string_view> scored = scored_members(part);
  for (size_t i = 0; i + 1 < scored.size(); i += 2) add_element({scored[i], scored[i + 1]}, 2);
  for (const Words& words : part.commands) {
    const std::string& verb = words.front();
    for (size_t i = 2; (verb == "SADD" || verb == "RPUSH") && i < words.size(); ++i)
      add_element({words[i]}, verb == "SADD" ? 0 : ++list_length);
    if (verb == "SETRANGE" || verb == "XADD") elements += hash_of_words(words);
    if (verb == "XGROUP" || verb == "XCLAIM" || verb == "XNACK") groups += hash_of_words(words);
    if (verb != "XSETID") continue;
    groups += hash_of_words(std::span(words).first(3));
    counters = hash_of_words(std::span(words).subspan(3));
  }
}

bool are_alike(const Digest& one, const Digest& other, int64_t slack_ms) {
  return one.elements == other.elements && one.groups == other.groups &&
         (one.counters == other.counters || one.counters == 0 || other.counters == 0) &&
         expire_alike(one.expires_ms, other.expires_ms, slack_ms);
}

size_t Record::bytes() const {
  size_t sum = sizeof(Record) + key.size();
  for (const Words& words : commands) {
    for (const std::string& word : words) sum += sizeof(std::string) + word.size();
  }
  return sum;
}

Words command_to_measure(std::string_view type, const std::string& key) {
  if (type == "string") return {"STRLEN", key};
  if (type == "hash") return {"HLEN", key};
  if (type == "list") return {"LLEN", key};
  if (type == "set") return {"SCARD", key};
  if (type == "zset") return {"ZCARD", key};
  if (type == "stream") return {"XLEN", key};
  return {"EXISTS", key};
}

Words command_to_read(std::string_view type, const std::string& key) {
  if (type == "string") return {"GET", key};
  if (type == "hash") return {"HGETALL", key};
  if (type == "list") return {"LRANGE", key, "0", "-1"};
  if (type == "set") return {"SMEMBERS", key};
  if (type == "zset") return {"ZRANGE", key, "0", "-1", "WITHSCORES"};
  if (type == "stream") return {"XINFO", "STREAM", key, "FULL", "COUNT", "0"};
  return {"DUMP", key};
}

Record record_of(std::string_view type, const std::string& key, RespTree value,
                 int64_t expires_ms) {
  if (!value.is_text() && value.text.empty() && value.elements.empty()) return {key};
  Record record{key, {}, expires_ms};
  const std::string expiry = std::to_string(expires_ms);
  if (type == "string") {
    Words& words = record.commands.emplace_back(Words{"SET", key});
    words.push_back(std::move(value.text));
    if (expires_ms >= 0) words.insert(words.end(), {"PXAT", expiry});
    return record;
  }
  if (is_collection(type)) {
    record.commands.push_back({"DEL", key});
    add_collection(type, std::move(value), record);
  } else if (type == "stream") {
    record.commands.push_back({"DEL", key});
    add_stream_commands(value, record);
  } else {
    record.commands.push_back({"RESTORE", key, "0", std::move(value.text), "REPLACE"});
  }
  if (expires_ms >= 0) record.commands.push_back({"PEXPIREAT", key, expiry});
  return record;
}

bool expire_alike(int64_t one_ms, int64_t other_ms, int64_t slack_ms) {
  if (one_ms < 0 || other_ms < 0) return one_ms == other_ms;
  return std::abs(one_ms - other_ms) <= slack_ms;
}

bool are_alike(const Record& one, const Record& other, int64_t slack_ms) {
  if (!expire_alike(one.expires_ms, other.expires_ms, slack_ms)) return false;
  if (std::ranges::equal(one.commands, other.commands, are_commands_alike)) return true;
  const auto members = scored_members(one);
  return !members.empty() && members == scored_members(other);
}

bool has_expired(const Record& record, int64_t now_ms) {
  if (record.expires_ms >= 0 && record.expires_ms <= now_ms) return true;
  return record.is_hash() && record.commands.back().front() == "HPEXPIREAT" &&
         lasting_fields(record, now_ms).empty();
}

bool have_same_lasting_fields(
    const Record& one, const Record& other, int64_t now_ms,
    const std::function<bool(std::string_view, std::string_view)>& is_same_value) {
  const auto is_same = [&](const auto& ours, const auto& theirs) {
    return ours.first == theirs.first && ours.second.second == theirs.second.second &&
           is_same_value(ours.second.first, theirs.second.first);
  };
  return one.is_hash() && other.is_hash() &&
         std::ranges::equal(lasting_fields(one, now_ms), lasting_fields(other, now_ms), is_same);
}

void shift_expiry(Record& record, int64_t by_ms) {
  if (by_ms == 0) return;
  for (Words& words : record.commands) {
    const std::string& verb = words.front();
    const bool is_third =
        verb.ends_with("PEXPIREAT") || (verb == "RESTORE" && words[4] == "ABSTTL");
    if (!is_third && (verb != "SET" || words.size() != 5)) continue;
    std::string& time = is_third ? words[2] : words[4];
    const int64_t was = base::parse_integer<int64_t>(time).value_or(0);
    if (was < INT64_MAX / 2) time = std::to_string(std::max<int64_t>(was + by_ms, 1));
  }
}

void append_words(std::string& out, const Words& words) {
  wire::append_array(out, words.size());
  for (const std::string& word : words) wire::append_bulk(out, word);
}

}  // namespace quorate::keys
