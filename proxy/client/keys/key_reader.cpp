#include "proxy/client/keys/key_reader.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

#include "consensus/base/error.h"
#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

constexpr uint64_t kBytesUnderWay = uint64_t{4} << 20;
/// The largest value whose type a listing tells.
constexpr uint64_t kListedBytes = uint64_t{8} << 10;

/// The second text is that of a script (Endpoint::hides_misses).
bool is_unknown_command(const RespTree& reply) {
  return reply.is_error("ERR unknown command") ||
         (reply.is_error() && reply.text.contains(" command called from "));
}

bool is_too_large_to_decode(const RespTree& reply) {
  return reply.is_error() && base::tells_of(reply.text, base::ErrorKind::kTooLargeToDecode);
}

/// `times` has an expiry for each field of the hash. -1 is never, and another negative one is past.
void add_expiries_of_fields(const std::vector<int64_t>& times, Record& hash) {
  std::vector<Words> added;
  size_t next = 0;
  for (const Words& words : hash.commands) {
    for (size_t i = 2; words.front() == "HSET" && i < words.size(); i += 2) {
      const int64_t time = times[next++];
      if (time == -1) continue;
      added.push_back({"HPEXPIREAT", hash.key, std::to_string(std::max<int64_t>(time, 1)), "FIELDS",
                       "1", words[i]});
    }
  }
  std::ranges::move(added, std::back_inserter(hash.commands));
}

/// Works like add_expiries_of_fields(), but removes the fields that have gone. So a hash without
/// expiries needs no command that an older server lacks.
void add_expiries_to_part(const std::vector<int64_t>& times, Record& part) {
  RespTree pairs;
  std::vector<int64_t> kept;
  size_t next = 0;
  for (Words& words : std::exchange(part.commands, {})) {
    for (size_t i = 2; i < words.size(); i += 2) {
      if (times[next++] < -1) continue;
      kept.push_back(times[next - 1]);
      pairs.elements.push_back({.text = std::move(words[i])});
      pairs.elements.push_back({.text = std::move(words[i + 1])});
    }
  }
  add_collection("hash", std::move(pairs), part);  // the fields are sorted, and stay in their order
  add_expiries_of_fields(kept, part);
}

}  // namespace

void KeyReader::begin(uint32_t database, const Words& keys, const Words& types) {
  server_.use(database);
  side_.use(database);
  if (!uses_transactions_)
    retry_policy_.run([this] { uses_transactions_ = may_use_transactions(); });
  left_.clear();
  for (const std::string& key : keys) left_.push_back({key});
  for (size_t i = 0; i < types.size(); ++i) {
    if (types[i].empty() || !is_read_in_transaction(types[i])) continue;
    left_[i].type = types[i];
    left_[i].weight = kListedBytes;
    left_[i].is_described = true;
  }
  is_asked_ = !left_.empty() && std::ranges::all_of(left_, &Wanted::is_described);
  if (is_asked_) retry_policy_.run([this] { ask_values(first_within(left_, kBytesUnderWay)); });
}

void KeyReader::finish(const Sink& sink, const TakesLarge& takes_large) {
  const auto forget_done = [this] {
    std::erase_if(left_, [](const Wanted& one) { return one.is_done; });
  };
  for (; !left_.empty(); forget_done()) {
    bool has_failed = false;
    retry_policy_.run([&] {
      // A pool closes a client whose replies are too large together, so a repetition asks singly.
      const uint64_t room = std::exchange(has_failed, true) ? 0 : kBytesUnderWay;
      forget_done();
      describe(left_);
      std::erase_if(left_, [&](const Wanted& one) {
        return takes_large && one.weight > kLargeKeyBytes && has_parts(one.type) &&
               takes_large({one.key, one.type});
      });
      for (std::span<Wanted> rest = left_; !rest.empty();) {
        const std::span<Wanted> keys = first_within(rest, room);
        fetch(keys, sink);
        rest = rest.subspan(keys.size());
      }
    });
  }
}

RespTree KeyReader::ask_for_part(uint32_t database, const Words& command, const std::string& key) {
  RespTree reply;
  server_.use(database);
  try {
    retry_policy_.run([&] { reply = server_.ask(command); });
  } catch (const Error&) {
    server_.disconnect();  // the rest of a large reply may be unread
    throw;
  }
  if (reply.is_error() && !shows_change(reply)) server_.refuse(reply.text, named_key(key));
  return reply;
}

KeyReader::Reading KeyReader::read_in_parts(uint32_t database, const LargeKey& large,
                                            const PartSink& sink) {
  const std::string& key = large.key;
  Record deletion{key};
  sink(deletion);
  const bool is_complete = read_parts(
      large, [&](const Words& command) { return ask_for_part(database, command, key); },
      [&](Record& part) {
        if (has_field_expiries_ && large.type == "hash") {
          side_.use(database);
          retry_policy_.run([&] { add_expiries_to_part(ask_field_expiries({&part, 1})[0], part); });
        }
        if (part.exists()) sink(part);
      });
  int64_t expires_ms = -1;
  server_.use(database);
  retry_policy_.run([&] {
    std::vector<Words> commands;
    ask_expiry(key, commands);
    server_.send(commands);
    expires_ms = receive_expiry(key);
  });
  Record last{key};
  if (is_complete && expires_ms >= 0)
    last = {key, {{"PEXPIREAT", key, std::to_string(expires_ms)}}, expires_ms};
  if (!is_complete || expires_ms != -1) sink(last);
  if (expires_ms < -1) return Reading::kGone;
  return is_complete ? Reading::kComplete : Reading::kChanged;
}

std::optional<Digest> KeyReader::digest_of(uint32_t database, const LargeKey& large,
                                           const std::function<void()>& tick, int64_t horizon_ms) {
  Digest digest;
  const Reading reading = read_in_parts(database, large, [&](const Record& part) {
    digest.add(part, horizon_ms);
    tick();
  });
  return reading == Reading::kComplete ? std::optional(digest) : std::nullopt;
}

std::span<KeyReader::Wanted> KeyReader::first_within(std::span<Wanted> keys, uint64_t room) {
  size_t count = 1;
  uint64_t weight = keys.front().weight;
  while (count < keys.size() && (weight += keys[count].weight) < room) ++count;
  return keys.first(count);
}

bool KeyReader::may_use_transactions() {
  server_.send(std::vector<Words>{{"MULTI"}, {"EXEC"}});
  const bool may_begin = !server_.receive().is_error();
  if (!server_.receive().is_error() && may_begin) return true;
  server_.disconnect();  // the transaction may still be open
  return false;
}

void KeyReader::describe(std::span<Wanted> all) {
  constexpr uint64_t kBytesPerElement = 256;
  std::vector<std::reference_wrapper<Wanted>> keys;
  for (Wanted& wanted : all) {
    if (!std::exchange(wanted.is_described, false)) keys.emplace_back(wanted);
  }
  if (keys.empty()) return;
  std::vector<Words> commands;
  for (const Wanted& wanted : keys) {
    commands.push_back({"TYPE", wanted.key});
    ask_expiry(wanted.key, commands);
  }
  server_.send(commands);
  commands.clear();
  for (Wanted& wanted : keys) {
    wanted.type = server_.receive_about(wanted.key).text;
    wanted.expires_ms = receive_expiry(wanted.key);
    if (wanted.type == "none") continue;
    commands.push_back(command_to_measure(wanted.type, wanted.key));
    if (wanted.type != "string" && has_memory_usage_) {
      commands.push_back({"MEMORY", "USAGE", wanted.key, "SAMPLES", "100"});
    }
  }
  server_.send(commands);
  for (Wanted& wanted : keys) {
    if (wanted.type == "none") continue;
    // A pool cannot measure a listed string above max_split. Other errors show again in the read.
    const RespTree size = server_.receive();
    wanted.weight = size.is_error() ? kBytesUnderWay : static_cast<uint32_t>(number_in(size));
    if (wanted.type == "string") continue;
    wanted.weight *= kBytesPerElement;
    if (!has_memory_usage_) continue;
    // A few elements may be large. Replies that pile up would make a server evict keys.
    const int64_t bytes = std::clamp<int64_t>(server_.receive().integer, 0, UINT32_MAX);
    wanted.weight = std::max(wanted.weight, static_cast<uint64_t>(bytes));
  }
}

void KeyReader::ask_values(std::span<const Wanted> keys) {
  std::vector<Words> commands;
  for (const Wanted& wanted : keys) {
    if (wanted.type == "none") continue;
    const bool is_transaction = is_read_in_transaction(wanted.type);
    if (is_transaction) commands.push_back({"MULTI"});
    commands.push_back(command_to_read(wanted.type, wanted.key));
    ask_expiry(wanted.key, commands);
    if (is_transaction) commands.push_back({"EXEC"});
  }
  server_.send(commands);
}

void KeyReader::fetch(std::span<Wanted> keys, const Sink& sink) {
  retry_policy_.check();
  if (!std::exchange(is_asked_, false)) ask_values(keys);
  std::vector<Record> records;
  std::vector<Wanted*> owners;
  size_t bytes = 0;
  for (Wanted& wanted : keys) {
    if (auto record = receive_record(wanted)) {
      bytes += record->bytes();
      records.push_back(std::move(*record));
      owners.push_back(&wanted);
    }
    if (bytes < kBytesUnderWay && &wanted != &keys.back()) continue;
    add_field_expiries(records, owners);
    sink(records);
    for (Wanted* owner : owners) owner->is_done = true;
    records.clear();
    owners.clear();
    bytes = 0;
  }
}

std::optional<Record> KeyReader::receive_record(Wanted& wanted) {
  // Each use of a session may move its expiry. Such a key gets the expiry that follows its value.
  constexpr int kMaxNewExpiries = 3;
  constexpr int kMaxNewTypes = 100;
  if (wanted.type == "none") return Record{wanted.key};
  const bool is_transaction = is_read_in_transaction(wanted.type);
  RespTree value = is_transaction ? receive_transaction(wanted) : server_.receive();
  const int64_t expires_ms = is_transaction ? wanted.expires_ms : receive_expiry(wanted.key);
  if (wanted.type == "hash" && is_too_large_to_decode(value))
    value = read_field_by_field(wanted.key);
  if (value.is_error()) {
    if (value.text == "ERR no such key") return Record{wanted.key};
    if (value.text.starts_with("WRONGTYPE") && ++wanted.changes < kMaxNewTypes) return std::nullopt;
    server_.refuse(value.text, named_key(wanted.key));
  }
  if (expires_ms < -1) return Record{wanted.key};
  if (!expire_alike(expires_ms, wanted.expires_ms, slack_ms()) &&
      ++wanted.changes < kMaxNewExpiries) {
    return std::nullopt;
  }
  return record_of(wanted.type, wanted.key, std::move(value), expires_ms);
}

RespTree KeyReader::read_field_by_field(const std::string& key) {
  constexpr size_t kFieldsAtOnce = 16;
  const RespTree fields = side_.require(side_.ask({"HKEYS", key}), named_key(key));
  RespTree pairs{.kind = RespTree::Kind::kArray};
  for (std::span<const RespTree> rest = fields.elements; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), kFieldsAtOnce));
    std::vector<Words> commands;
    for (const RespTree& name : some) commands.push_back({"HGET", key, name.text});
    side_.send(commands);
    for (const RespTree& name : some) {
      RespTree value = side_.receive_about(key);
      if (!value.is_text()) continue;
      pairs.elements.push_back(name);
      pairs.elements.push_back(std::move(value));
    }
    rest = rest.subspan(some.size());
  }
  return pairs;
}

RespTree KeyReader::receive_transaction(Wanted& wanted) {
  for (int queued = 0; queued < 3; ++queued) server_.receive_about(wanted.key);
  RespTree replies = server_.receive();
  if (is_too_large_to_decode(replies)) return replies;
  if (replies.is_error()) server_.refuse(replies.text, named_key(wanted.key));
  wanted.expires_ms = number_in(element(replies, 1));
  return std::move(element(replies, 0));
}

void KeyReader::ask_expiry(const std::string& key, std::vector<Words>& commands) const {
  commands.push_back({has_exact_expiry_ ? "PEXPIRETIME" : "PTTL", key});
  if (!has_exact_expiry_) commands.push_back({"TIME"});
}

int64_t KeyReader::receive_expiry(const std::string& key) {
  const RespTree reply = server_.receive();
  if (has_exact_expiry_ && is_unknown_command(reply)) {
    has_exact_expiry_ = false;
    server_.disconnect();
    throw TransientError(server_.name() + " does not have PEXPIRETIME");
  }
  if (reply.is_error()) server_.refuse(reply.text, named_key(key));
  if (has_exact_expiry_) return number_in(reply);
  RespTree time = server_.receive_about(key);
  if (number_in(reply) < 0) return number_in(reply);
  constexpr int64_t kLongest = int64_t{1} << 50;  // so that the sum cannot overflow
  const auto part = [&](size_t i) {
    return std::clamp<int64_t>(number_in(element(time, i)), 0, kLongest);
  };
  return part(0) * 1000 + part(1) / 1000 + std::min(number_in(reply), kLongest);
}

void KeyReader::add_field_expiries(std::vector<Record>& records, std::vector<Wanted*>& owners) {
  constexpr int kMaxNewFields = 3;
  constexpr int64_t kGone = -2;
  if (!has_field_expiries_) return;
  const auto expiries = ask_field_expiries(records);
  for (size_t i = records.size(); i-- > 0;) {
    const std::vector<int64_t>& times = expiries[i];
    Wanted& wanted = *owners[i];
    if (std::ranges::any_of(times, [](int64_t time) { return time >= 0; })) {
      wanted.has_expiring_fields = true;
    }
    if (std::ranges::contains(times, kGone) && ++wanted.changes < kMaxNewFields) {
      records.erase(records.begin() + static_cast<std::ptrdiff_t>(i));
      owners.erase(owners.begin() + static_cast<std::ptrdiff_t>(i));
    } else if (wanted.has_expiring_fields) {
      // Only in such a hash, a field that has gone may have expired. It must not stay for ever.
      add_expiries_of_fields(times, records[i]);
    }
  }
}

std::vector<std::vector<int64_t>> KeyReader::ask_field_expiries(std::span<const Record> records) {
  std::vector<Words> questions;
  std::vector<size_t> hashes;
  for (size_t i = 0; i < records.size(); ++i) {
    for (const Words& words : records[i].commands) {
      if (words.front() != "HSET") continue;
      Words& question = questions.emplace_back(
          Words{"HPEXPIRETIME", records[i].key, "FIELDS", std::to_string(words.size() / 2 - 1)});
      for (size_t at = 2; at < words.size(); at += 2) question.push_back(words[at]);
      hashes.push_back(i);
    }
  }
  std::vector<std::vector<int64_t>> expiries(records.size());
  if (questions.empty()) return expiries;
  side_.send(questions);
  for (size_t i = 0; i < questions.size(); ++i) {
    constexpr size_t kFirstField = 4;
    const RespTree times = side_.receive();
    if (is_unknown_command(times) && !has_mixed_versions_) has_field_expiries_ = false;
    const bool has_none = is_unknown_command(times) || times.text.starts_with("WRONGTYPE") ||
                          base::tells_of(times.text, base::ErrorKind::kNotInQuorumPool);
    if (times.is_error() && !has_none) side_.refuse(times.text, named_key(records[hashes[i]].key));
    for (size_t at = 0; at < questions[i].size() - kFirstField; ++at) {
      expiries[hashes[i]].push_back(at < times.elements.size() ? number_in(times.elements[at])
                                                               : -1);
    }
  }
  return expiries;
}

}  // namespace quorate::keys
