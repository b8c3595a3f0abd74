#include "backends/redis/stream_tail.h"

#include <algorithm>

#include "backends/redis/connection_names.h"
#include "backends/redis/lease_script.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/shard.h"
#include "consensus/failover/server_state.h"

namespace quorate::redis {

namespace {

constexpr size_t kLongestTailLine = 24;
/// A longer word is neither the name of a command that is left out, nor the view's key.
constexpr uint64_t kLongestTellingWord = 64;

/// Returns the number of a line such as "$5\r\n", whose first byte must be `mark`.
std::optional<uint64_t> number_of_line(std::string_view line, char mark) {
  if (!line.starts_with(mark) || !line.ends_with("\r\n")) return std::nullopt;
  return base::parse_integer<uint64_t>(line.substr(1, line.size() - 3));
}

bool changes_no_data(std::string_view name) {
  return name == "ping" || name == "publish" || name == "spublish" || name == "replconf" ||
         name == "script";
}

}  // namespace

bool StreamTail::feed(std::string_view bytes, std::string& output) {
  if (lead_in_ > 0) {
    const std::string_view part = bytes.substr(0, std::min<uint64_t>(lead_in_, bytes.size()));
    read(part, output);
    lead_in_ -= part.size();
    bytes.remove_prefix(part.size());
    if (lead_in_ > 0) return true;
    // A replica's offset is always between two commands, and outside a transaction.
    begin_command();
    in_transaction_ = false;
  }
  read(bytes, output);
  return expects_ != Expects::kNothing;
}

void StreamTail::read(std::string_view bytes, std::string& output) {
  while (!bytes.empty() && expects_ != Expects::kNothing) {
    if (expects_ == Expects::kWord) {
      const std::string_view part = bytes.substr(0, std::min<uint64_t>(word_left_, bytes.size()));
      if (kind_ == Kind::kUndecided) first_words_.at(word_).append(part);
      take_bytes(part, output);
      bytes.remove_prefix(part.size());
      word_left_ -= part.size();
      if (word_left_ == 0) expects_ = Expects::kLineEnd;
      continue;
    }
    const size_t newline = bytes.find('\n');
    const size_t size = newline == std::string_view::npos ? bytes.size() : newline + 1;
    line_.append(bytes.substr(0, std::min(size, kLongestTailLine - line_.size())));
    bytes.remove_prefix(size);
    if (newline == std::string_view::npos) return;
    if (take_line(output)) {
      line_.clear();
    } else if (lead_in_ > 0) {
      begin_command();  // the line was part of a value
    } else {
      expects_ = Expects::kNothing;
    }
  }
}

/// Returns false if the line is not what the stream must have here.
bool StreamTail::take_line(std::string& output) {
  take_bytes(line_, output);
  if (expects_ == Expects::kCount) {
    words_ = number_of_line(line_, '*').value_or(0);
    expects_ = Expects::kLength;
    return words_ > 0;
  }
  if (expects_ == Expects::kLength) {
    const auto length = number_of_line(line_, '$');
    if (!length) return false;
    if (*length > kLongestTellingWord) decide(output);
    word_left_ = *length;
    expects_ = *length > 0 ? Expects::kWord : Expects::kLineEnd;
    return true;
  }
  if (line_ != "\r\n") return false;
  ++word_;
  if (word_ == words_ || word_ == first_words_.size()) decide(output);
  expects_ = Expects::kLength;
  return word_ < words_ || end_command(output);
}

void StreamTail::take_bytes(std::string_view bytes, std::string& output) {
  if (kind_ == Kind::kUndecided) head_.append(bytes);
  if (kind_ != Kind::kWrite) return;
  open_.bytes += bytes.size();
  emit(bytes, output);
}

void StreamTail::decide(std::string& output) {
  if (kind_ != Kind::kUndecided) return;
  const std::string name = base::lower(first_words_[0]);
  const bool is_left_out =
      lead_in_ > 0 || changes_no_data(name) || first_words_[1] == cluster::kViewKey ||
      first_words_[1] == cluster::kSequenceKey || first_words_[1] == kMigrationFenceKey ||
      first_words_[1].starts_with(kLeaseRecordPrefix);
  kind_ = name == "select"  ? Kind::kSelect
          : name == "multi" ? Kind::kMulti
          : name == "exec"  ? Kind::kExec
          : is_left_out     ? Kind::kOther
                            : Kind::kWrite;
  // The group's leader publishes in database 0, so a lead-in without SELECT can still tell.
  if (lead_in_ > 0 && name == "publish" && first_words_[1] == failover::kLeaderChannel) {
    database_ = 0;
  }
  if (kind_ != Kind::kWrite) return;
  std::string opening;
  if (output_database_ != database_) {
    wire::append_command(opening, {"SELECT", std::to_string(database_)});
    output_database_ = database_;
  }
  if (in_transaction_ && open_.writes == 0) wire::append_command(opening, {"MULTI"});
  emit(opening, output);
  ++open_.writes;
  take_bytes(head_, output);
}

/// Returns false for a SELECT without a number.
bool StreamTail::end_command(std::string& output) {
  if (kind_ == Kind::kSelect) {
    const auto database = base::parse_integer<uint32_t>(first_words_[1]);
    if (!database) return false;
    database_ = *database;
  }
  if (kind_ == Kind::kExec && open_.writes > 0) emit("*1\r\n$4\r\nEXEC\r\n", output);
  in_transaction_ = kind_ == Kind::kMulti || (in_transaction_ && kind_ != Kind::kExec);
  if (!in_transaction_) {
    found_ = {found_.writes + open_.writes, found_.bytes + open_.bytes};
    if (!is_output_full_) kept_ = {found_.writes, output_bytes_};
    open_ = {};
  }
  begin_command();
  return true;
}

void StreamTail::begin_command() {
  expects_ = Expects::kCount;
  kind_ = Kind::kUndecided;
  word_ = 0;
  line_.clear();
  head_.clear();
  for (std::string& word : first_words_) word.clear();
}

void StreamTail::emit(std::string_view bytes, std::string& output) {
  const size_t size = is_output_full_ ? 0 : std::min(bytes.size(), max_output_ - output_bytes_);
  is_output_full_ = is_output_full_ || size < bytes.size();
  output.append(bytes.substr(0, size));
  output_bytes_ += size;
}

}  // namespace quorate::redis
