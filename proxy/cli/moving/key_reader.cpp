#include "proxy/cli/moving/key_reader.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "proxy/cli/moving/trouble.h"

namespace quorate::moving {

namespace {

constexpr uint64_t kBytesUnderWay = uint64_t{4} << 20;

bool is_unknown_command(const Reply& reply) {
  return reply.is_error() && reply.text.starts_with("ERR unknown command");
}

}  // namespace

void KeyReader::read(uint32_t database, const Words& keys, const Sink& sink) {
  server_.use(database);
  side_.use(database);
  std::vector<Wanted> left;
  left.reserve(keys.size());
  for (const std::string& key : keys) left.push_back({key});
  const auto forget_done = [&] {
    std::erase_if(left, [](const Wanted& one) { return one.is_done; });
  };
  for (; !left.empty(); forget_done()) {
    bool has_failed = false;
    patience_.run([&] {
      // A pool closes a client whose replies are too large together, so a repetition asks singly.
      const uint64_t room = std::exchange(has_failed, true) ? 0 : kBytesUnderWay;
      forget_done();
      describe(left);
      for (std::span<Wanted> rest = left; !rest.empty();) {
        size_t count = 1;
        uint64_t weight = rest.front().weight;
        while (count < rest.size() && (weight += rest[count].weight) < room) ++count;
        fetch(rest.first(count), sink);
        rest = rest.subspan(count);
      }
    });
  }
}

void KeyReader::describe(std::span<Wanted> keys) {
  constexpr uint64_t kBytesPerElement = 256;
  std::vector<Words> commands;
  for (const Wanted& wanted : keys) {
    commands.push_back({"TYPE", wanted.key});
    ask_expiry(wanted.key, commands);
  }
  server_.send(commands);
  commands.clear();
  for (Wanted& wanted : keys) {
    wanted.type = receive_about(wanted.key).text;
    wanted.expires_ms = receive_expiry(wanted.key);
    if (wanted.type != "none") commands.push_back(command_to_measure(wanted.type, wanted.key));
  }
  server_.send(commands);
  for (Wanted& wanted : keys) {
    if (wanted.type == "none") continue;
    const Reply size = server_.receive();  // an error shows again when the value is read
    wanted.weight = size.is_error() ? 0 : static_cast<uint32_t>(size.number());
    if (wanted.type != "string") wanted.weight *= kBytesPerElement;
  }
}

void KeyReader::fetch(std::span<Wanted> keys, const Sink& sink) {
  patience_.check();
  std::vector<Words> commands;
  for (const Wanted& wanted : keys) {
    if (wanted.type == "none") continue;
    commands.push_back(command_to_read(wanted.type, wanted.key));
    ask_expiry(wanted.key, commands);
  }
  server_.send(commands);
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
    add_field_expiries(records);
    sink(records);
    for (Wanted* owner : owners) owner->is_done = true;
    records.clear();
    owners.clear();
    bytes = 0;
  }
}

std::optional<Record> KeyReader::receive_record(Wanted& wanted) {
  // Each use of a session may move its expiry. Such a key gets the expiry that follows its value.
  constexpr int kMostNewExpiries = 3;
  constexpr int kMostNewTypes = 100;
  if (wanted.type == "none") return Record{wanted.key};
  Reply value = server_.receive();
  const int64_t expires_ms = receive_expiry(wanted.key);
  if (value.is_error()) {
    if (value.text == "ERR no such key") return Record{wanted.key};
    if (value.text.starts_with("WRONGTYPE") && ++wanted.changes < kMostNewTypes)
      return std::nullopt;
    server_.refuse(value.text, named_key(wanted.key));
  }
  if (expires_ms < -1) return Record{wanted.key};
  if (!expire_alike(expires_ms, wanted.expires_ms, slack_ms()) &&
      ++wanted.changes < kMostNewExpiries) {
    return std::nullopt;
  }
  return record_of(wanted.type, wanted.key, std::move(value), expires_ms);
}

void KeyReader::ask_expiry(const std::string& key, std::vector<Words>& commands) const {
  commands.push_back({has_exact_expiry_ ? "PEXPIRETIME" : "PTTL", key});
  if (!has_exact_expiry_) commands.push_back({"TIME"});
}

int64_t KeyReader::receive_expiry(const std::string& key) {
  const Reply reply = server_.receive();
  if (has_exact_expiry_ && is_unknown_command(reply)) {
    has_exact_expiry_ = false;
    server_.disconnect();
    throw PassingTrouble(server_.name() + " does not have PEXPIRETIME");
  }
  if (reply.is_error()) server_.refuse(reply.text, named_key(key));
  if (has_exact_expiry_) return reply.number();
  Reply time = receive_about(key);
  if (reply.number() < 0) return reply.number();
  constexpr int64_t kLongest = int64_t{1} << 50;  // so that the sum cannot overflow
  const auto part = [&](size_t i) { return std::clamp<int64_t>(time.at(i).number(), 0, kLongest); };
  return part(0) * 1000 + part(1) / 1000 + std::min(reply.number(), kLongest);
}

Reply KeyReader::receive_about(const std::string& key) {
  Reply reply = server_.receive();
  if (reply.is_error()) server_.refuse(reply.text, named_key(key));
  return reply;
}

void KeyReader::add_field_expiries(std::vector<Record>& records) {
  if (!has_field_expiries_) return;
  std::vector<Words> questions;
  std::vector<Record*> hashes;
  for (Record& record : records) {
    for (const Words& words : record.commands) {
      if (words.front() != "HSET") continue;
      Words& question = questions.emplace_back(
          Words{"HPEXPIRETIME", record.key, "FIELDS", std::to_string(words.size() / 2 - 1)});
      for (size_t i = 2; i < words.size(); i += 2) question.push_back(words[i]);
      hashes.push_back(&record);
    }
  }
  if (questions.empty()) return;
  side_.send(questions);
  for (size_t i = 0; i < questions.size(); ++i) {
    constexpr size_t kFirstField = 4;
    const Reply times = side_.receive();
    const std::string& key = hashes[i]->key;
    if (is_unknown_command(times)) has_field_expiries_ = false;
    const bool has_none = !has_field_expiries_ || times.text.starts_with("WRONGTYPE") ||
                          times.text.find("consistency is \"quorum\"") != std::string::npos;
    if (times.is_error() && !has_none) side_.refuse(times.text, named_key(key));
    const size_t count = std::min(times.elements.size(), questions[i].size() - kFirstField);
    for (size_t field = 0; field < count; ++field) {
      // A field that has gone (-2) may have just expired, and must not stay for ever.
      const int64_t time = times.elements[field].number();
      if (time == -1) continue;
      hashes[i]->commands.push_back({"HPEXPIREAT", key, std::to_string(std::max<int64_t>(time, 1)),
                                     "FIELDS", "1", questions[i][kFirstField + field]});
    }
  }
}

}  // namespace quorate::moving
