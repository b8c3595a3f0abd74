#include "proxy/cli/advise/monitor_trace.h"

#include <algorithm>
#include <charconv>

#include "backends/redis/modules/module_commands.h"
#include "backends/redis/newer_forms.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/relay/shared/script_cache.h"

namespace quorate::cli {

namespace {

/// Bounds the tables of scripts and of open transactions. A client may leave without its EXEC.
constexpr size_t kMaxTraceEntries = 65536;

/// Reads words such as "a\"b" "\x00". The last word may lack its end.
std::vector<std::string> quoted_words(std::string_view text) {
  constexpr std::string_view kEscapes = "nrtab";
  std::vector<std::string> words;
  for (size_t at = 0; at < text.size() && text[at] == '"'; at += 2) {
    std::string& word = words.emplace_back();
    while (++at < text.size() && text[at] != '"') {
      if (text[at] != '\\' || at + 1 == text.size()) {
        word += text[at];
      } else if (text[++at] == 'x' && at + 2 < text.size()) {
        uint8_t byte = 0;
        std::from_chars(text.data() + at + 1, text.data() + at + 3, byte, 16);
        word += static_cast<char>(byte);
        at += 2;
      } else {
        const size_t escape = kEscapes.find(text[at]);
        word += escape != kEscapes.npos ? "\n\r\t\a\b"[escape] : text[at];
      }
    }
  }
  return words;
}

}  // namespace

// 1700000000.123456 [0 127.0.0.1:50000] "SET" "a" "1"
bool MonitorTrace::add_line(std::string_view line) {
  if (line.starts_with('+')) line.remove_prefix(1);
  const auto seconds = base::parse_integer<uint32_t>(base::cut_at(line, '.'));
  const auto thousandths = base::parse_integer<uint32_t>(
      "1" + std::string(base::cut_at(line, ' ').substr(0, 3)));  // the digits may begin with 0
  const size_t end = line.find("] \"");
  if (!seconds || !thousandths || !line.starts_with('[') || end == line.npos) return false;
  std::string_view client = line.substr(1, std::min<size_t>(end - 1, 256));
  const std::string_view database = base::cut_at(client, ' ');
  std::vector<std::string> owned = quoted_words(line.substr(end + 2));
  const std::vector<std::string_view> words(owned.begin(), owned.end());

  const uint64_t time_ms = std::max(now_ms_, uint64_t{*seconds} * 1000 + *thousandths % 1000);
  if (time_ms - merged_ms_ >= 1000) {
    finish();
    merged_ms_ = time_ms;
  }
  now_ms_ = time_ms;
  if (first_ms_ == 0) first_ms_ = now_ms_;

  // A server behind quorate also shows the proxies' own commands.
  const auto is_own = [](auto word) { return word.starts_with(cluster::kReservedKeyPrefix); };
  if (client == "lua") {
    if (script_words_.empty() || std::ranges::any_of(words, is_own)) return true;
    redis::add_script_command({.spec = *wire::look_up_command(script_words_).spec,
                               .arguments = script_words_,
                               .hash_tag = hash_tag_,
                               .script = script_},
                              words, recent_);
    return true;
  }
  script_words_.clear();
  if (std::ranges::any_of(words, is_own)) return true;
  const uint64_t commands = recent_.commands;
  add_of_client(std::string(client), words);
  // The trace may begin after a client's SELECT.
  if (recent_.commands != commands)
    add_of_client("", std::array<std::string_view, 2>{"select", database});
  const wire::CommandLookup lookup = wire::look_up_command(words);
  if (lookup.error == wire::CommandError::kNone && redis::runs_script(*lookup.spec)) {
    script_ = script_of(*lookup.spec, words);
    script_call_ = std::move(owned);
    script_words_.assign(script_call_.begin(), script_call_.end());
  }
  return true;
}

void MonitorTrace::add_of_client(const std::string& client, redis::Arguments words) {
  using enum wire::RedisCommand;
  const wire::CommandLookup lookup = redis::look_up_quorum_command(words);
  const wire::CommandSpec spec =
      lookup.error == wire::CommandError::kNone ? *lookup.spec : guess_spec(lookup, words);
  if (spec.id == kMulti || spec.id == kWatch) {
    if (transactions_.size() >= kMaxTraceEntries) transactions_.erase(transactions_.begin());
    transactions_[client].is_open = spec.id == kMulti;
  }
  const auto found = transactions_.find(client);
  Transaction* transaction = found != transactions_.end() ? &found->second : nullptr;
  const bool is_queued = transaction != nullptr && transaction->is_open;
  const uint16_t key = redis::fingerprint_of_key(words.size() > 1 ? words[1] : "");
  const auto read = readers_.extract(client);
  redis::add_command({.spec = lookup.error == wire::CommandError::kNone ? *lookup.spec : spec,
                      .arguments = words,
                      .hash_tag = hash_tag_,
                      .transaction = transaction != nullptr ? &transaction->first_key : nullptr,
                      .is_queued = is_queued,
                      .script = script_of(spec, words),
                      .has_script_trace = true,
                      .follows_get = read && read.mapped().value_or(key) == key},
                     recent_);
  if (readers_.size() >= kMaxTraceEntries) readers_.clear();
  if (spec.id == kGet || spec.id == kMget)
    readers_[client] = spec.id == kGet ? std::optional(key) : std::nullopt;
  if (spec.id == kExec || spec.id == kDiscard || spec.id == kReset ||
      (spec.id == kUnwatch && !is_queued)) {
    transactions_.erase(client);
  }
}

wire::CommandSpec MonitorTrace::guess_spec(const wire::CommandLookup& lookup,
                                           redis::Arguments words) {
  guessed_name_ = base::lower(words[0].substr(0, relay::Workload::kMaxCommandBytes));
  const bool is_subcommand = lookup.error == wire::CommandError::kUnknownSubcommand;
  if (!is_subcommand && guessed_.size() < 16) guessed_.insert(base::printable(guessed_name_, 32));
  const bool is_search = redis::uses_unnamed_keys(nullptr, words);
  wire::CommandSpec spec;
  if (words.size() > 1 && !is_subcommand && !is_search && guessed_name_ != "waitaof")
    spec = *wire::find_command(guessed_name_.starts_with('h') ? "hdel" : "append");
  spec.id = wire::RedisCommand::kUnknown;
  spec.name = guessed_name_;
  if (guessed_name_.contains('.')) spec.flags.add(wire::CommandFlag::kModule);
  return spec;
}

const redis::ScriptFacts* MonitorTrace::script_of(const wire::CommandSpec& spec,
                                                  redis::Arguments words) {
  if (redis::is_evalsha(spec.id)) {
    const auto known = scripts_.find(base::lower(words[1]));
    return known != scripts_.end() ? &known->second : nullptr;
  }
  const bool loads = spec.id == wire::RedisCommand::kScriptLoad;
  if (!loads && !has_trait(spec.id, wire::CommandTrait::kRunsScript)) return nullptr;
  if (scripts_.size() >= kMaxTraceEntries) scripts_.clear();
  const std::string_view text = words[loads ? 2 : 1];
  return &scripts_.try_emplace(relay::script_name(text), text).first->second;
}

const relay::Workload& MonitorTrace::finish() {
  sum_.merge(recent_.take_counts(), relay::Workload::Merge::kAdd, now_ms_);
  sum_.watched_ms = now_ms_ - first_ms_;
  return sum_;
}

}  // namespace quorate::cli
