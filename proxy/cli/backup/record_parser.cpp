#include "proxy/cli/backup/record_parser.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

namespace {

bool begins_record(const Words& words) {
  return (words[0] == "SET" && words.size() >= 3) || (words[0] == "RESTORE" && words.size() >= 4) ||
         (words[0] == "DEL" && words.size() == 2);
}

bool continues_record(const Words& words, const std::string& key) {
  constexpr std::array<std::string_view, 13> kVerbs = {
      "HSET",  "RPUSH", "SADD",  "ZADD",   "XADD",      "XGROUP",    "XCLAIM",
      "XNACK", "XDEL",  "XTRIM", "XSETID", "PEXPIREAT", "HPEXPIREAT"};
  return words.size() > 2 && std::ranges::contains(kVerbs, words[0]) &&
         words[words[0] == "XGROUP" ? 2 : 1] == key;
}

Error foreign_command(const Words& words) {
  return Error("the file has a command that no backup has: " + printable(words[0]) + " " +
               printable(words[1]));
}

}  // namespace

bool RecordParser::look_ahead() {
  if (!ahead_.empty()) return true;
  if (input_.at_end()) return false;
  // A backup splits a collection into commands of 2,000 words. Only an entry of a stream is longer.
  constexpr size_t kMaxWords = size_t{1} << 22;
  ahead_ = input_.command(kMaxWords);
  if (ahead_.size() < 2) throw Error("the file has a command without a key");
  return true;
}

std::optional<Record> RecordParser::next() {
  for (; look_ahead() && ahead_[0] == "SELECT"; ahead_.clear()) {
    const auto database = base::parse_integer<uint16_t>(ahead_[1]);
    if (!database) throw foreign_command(ahead_);
    database_ = *database;
  }
  if (ahead_.empty()) return std::nullopt;
  if (!begins_record(ahead_)) throw foreign_command(ahead_);
  Record record{ahead_[1]};
  uint64_t bytes = 0;
  do {
    for (const std::string& word : ahead_) bytes += sizeof(std::string) + word.size();
    input_.require_room(bytes += sizeof(Words));
    if (ahead_[0] == "PEXPIREAT" || (ahead_[0] == "SET" && ahead_.size() > 3)) {
      record.expires_ms = base::parse_integer<int64_t>(ahead_.back()).value_or(-1);
    }
    record.commands.push_back(std::exchange(ahead_, {}));
  } while (look_ahead() && continues_record(ahead_, record.key));
  return record;
}

}  // namespace quorate::backup
