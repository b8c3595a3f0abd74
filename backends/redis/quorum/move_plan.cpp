#include "backends/redis/quorum/move_plan.h"

#include <algorithm>
#include <initializer_list>
#include <optional>

#include "backends/redis/quorum/dump_format.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using acceptor::Type;
using wire::RedisCommand;

namespace {

using Decision = TransactionPlan::Decision;
using Task = TransactionPlan::Task;

constexpr std::string_view kTooLargeToMove =
    "-ERR a pool whose consistency is \"quorum\" moves at most 8 MiB from one key to another; a "
    "pool with consistency = \"all\" has no such limit\r\n";
/// With the server's default of 5 samples, one large element makes the estimate far too high.
constexpr std::string_view kSamples = "10000";

Decision without_change(std::string_view reply) { return {.reply = std::string(reply)}; }

Task task_of(Step::Kind kind, uint32_t key, std::initializer_list<std::string_view> words) {
  return {key, QuorumCommand::make_step(kind, std::span(words.begin(), words.size()))};
}

Decision reading(uint32_t key, std::initializer_list<std::string_view> words) {
  return {.reads = {task_of(Step::Kind::kRead, key, words)}};
}

/// Returns the text of a reply of this type (wire::RespElement), or nullopt for any other reply.
std::optional<std::string_view> text_in(std::string_view reply, char type) {
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (!cursor.read(element) || element.type != type) return std::nullopt;
  return element.text;
}

/// Returns the end of a transaction whose read has failed: a server may forbid DUMP, for example.
Decision after_failed_read(std::string_view reply) {
  return without_change(reply.starts_with('-') ? reply
                                               : "-TRYAGAIN the source key could not be read\r\n");
}

bool is_other_than(Type type, const BaseState& state) {
  return state.present() && state.type != type;
}

}  // namespace

MovePlan::MovePlan(const QuorumCommand& move)
    : TransactionPlan(move), words_(command().arguments().words()) {
  if (move.id() != RedisCommand::kMset && move.id() != RedisCommand::kMsetnx) {
    const bool is_same = words_[1] == words_[2];
    add_key(words_[1], !is_same && move.id() != RedisCommand::kCopy);
    add_key(words_[2], !is_same);
    return;
  }
  for (size_t i = 1; i < words_.size(); i += 2) {
    const uint32_t key = add_key(words_[i], true);
    values_.resize(keys().size());
    values_[key] = words_[i + 1];
  }
}

Decision MovePlan::decide(const Findings& findings) const {
  switch (command().id()) {
    case RedisCommand::kMset:
    case RedisCommand::kMsetnx: return set_all(findings);
    case RedisCommand::kRename:
    case RedisCommand::kRenamenx:
    case RedisCommand::kCopy: return copy_value(findings);
    case RedisCommand::kSmove: return move_member(findings);
    default: return move_element(findings);
  }
}

Decision MovePlan::set_all(const Findings& findings) const {
  const bool only_new = command().id() == RedisCommand::kMsetnx;
  if (only_new && std::ranges::any_of(findings.states, &BaseState::present)) {
    return without_change(":0\r\n");
  }
  Decision decision{.reply = only_new ? ":1\r\n" : "+OK\r\n"};
  decision.changes.reserve(keys().size());
  for (uint32_t key = 0; key < keys().size(); ++key) {
    decision.changes.push_back(replacement(key, Type::kString, 0, values_[key]));
  }
  return decision;
}

Decision MovePlan::copy_value(const Findings& findings) const {
  const bool is_copy = command().id() == RedisCommand::kCopy;
  const bool is_rename = command().id() == RedisCommand::kRename;
  const BaseState& source = findings.states[kSource];
  if (!source.present()) return without_change(is_copy ? ":0\r\n" : "-ERR no such key\r\n");
  const auto is_replace = [](auto word) { return base::equal_ignoring_case(word, "REPLACE"); };
  const bool replaces = is_rename || std::any_of(words_.begin() + 3, words_.end(), is_replace);
  if (findings.states[destination()].present() && !replaces) return without_change(":0\r\n");
  if (destination() == kSource) return without_change("+OK\r\n");

  const std::vector<std::string>& replies = findings.replies;
  const bool is_string = source.type == Type::kString;
  if (replies.empty()) {
    return is_string
               ? reading(kSource, {"GETRANGE", words_[1], "0", std::to_string(kLargestTransaction)})
               : reading(kSource, {"MEMORY", "USAGE", words_[1], "SAMPLES", kSamples});
  }
  if (!is_string && replies.size() == 1) {  // DUMP of a large value would block the server
    const auto size = base::parse_integer<uint64_t>(text_in(replies[0], ':').value_or(""));
    if (!size) return after_failed_read(replies[0]);
    if (*size > kLargestTransaction) return without_change(kTooLargeToMove);
    return reading(kSource, {"DUMP", words_[1]});
  }
  const auto found = text_in(replies.back(), '$');
  if (!found) return after_failed_read(replies.back());
  if (found->size() > kLargestTransaction) return without_change(kTooLargeToMove);
  std::string value(*found);
  if (!is_string && findings.oldest_release) {
    const auto incompatibility = rewrite_dump_for(*findings.oldest_release, value);
    if (incompatibility) {
      return without_change("-ERR the pool's oldest server could not hold the value: " +
                            std::string(*incompatibility) + "\r\n");
    }
  }
  Decision decision{.reply = is_rename ? "+OK\r\n" : ":1\r\n"};
  decision.changes.push_back(replacement(destination(), source.type, source.expires_at_ms, value));
  if (!is_copy) decision.changes.push_back(replacement(kSource, Type::kNone, 0, {}));
  return decision;
}

Decision MovePlan::move_member(const Findings& findings) const {
  const BaseState& source = findings.states[kSource];
  if (!source.present()) return without_change(":0\r\n");
  if (source.type != Type::kSet || is_other_than(Type::kSet, findings.states[destination()])) {
    return without_change(kWrongType);
  }
  if (findings.replies.empty()) return reading(kSource, {"SISMEMBER", words_[1], words_[3]});
  const std::string& is_member = findings.replies[0];
  if (is_member != ":1\r\n" || destination() == kSource) return without_change(is_member);
  return {.changes = {task_of(Step::Kind::kConfirm, kSource, {"SREM", words_[1], words_[3]}),
                      task_of(Step::Kind::kConfirm, destination(), {"SADD", words_[2], words_[3]})},
          .reply = is_member};
}

Decision MovePlan::move_element(const Findings& findings) const {
  const BaseState& source = findings.states[kSource];
  if (!source.present()) return without_change("_\r\n");
  if (source.type != Type::kList || is_other_than(Type::kList, findings.states[destination()])) {
    return without_change(kWrongType);
  }
  const bool has_sides =
      command().id() == RedisCommand::kLmove || command().id() == RedisCommand::kBlmove;
  const bool from_left = has_sides && base::equal_ignoring_case(words_[3], "LEFT");
  const bool to_left = !has_sides || base::equal_ignoring_case(words_[4], "LEFT");
  if (findings.replies.empty()) {
    return reading(kSource, {"LINDEX", words_[1], from_left ? "0" : "-1"});
  }
  const auto element = text_in(findings.replies[0], '$');
  if (!element) return after_failed_read(findings.replies[0]);
  if (element->size() > kLargestTransaction) return without_change(kTooLargeToMove);
  return {
      .changes = {task_of(Step::Kind::kConfirm, kSource, {from_left ? "LPOP" : "RPOP", words_[1]}),
                  task_of(Step::Kind::kConfirm, destination(),
                          {to_left ? "LPUSH" : "RPUSH", words_[2], *element})},
      .reply = findings.replies[0]};
}

Task MovePlan::replacement(uint32_t key, Type type, int64_t expires_at_ms,
                           std::string_view value) const {
  const char letter = static_cast<char>(type);
  return {key, QuorumCommand::make_step(
                   {Step::Kind::kReplace},
                   {keys()[key].name, {&letter, 1}, std::to_string(expires_at_ms), value})};
}

}  // namespace quorate::redis
