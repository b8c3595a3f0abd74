#include "backends/redis/quorum/write_plan.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using wire::RedisCommand;

namespace {

constexpr std::string_view kSyntax = "-ERR syntax error\r\n";
constexpr std::string_view kNotInteger = "-ERR value is not an integer or out of range\r\n";

void answer(Plan& out, std::string_view reply) {
  out.kind = Plan::Kind::kReply;
  out.reply = reply;
}

void write_string(Plan& out, std::string_view value, int64_t expires_at_ms) {
  out.kind = Plan::Kind::kFull;
  out.form = acceptor::Form::kString;
  out.type = acceptor::Type::kString;
  out.payload = value;
  out.expires_at_ms = expires_at_ms;
}

void write_deleted(Plan& out) {
  out.kind = Plan::Kind::kFull;
  out.form = acceptor::Form::kDeleted;
  out.type = acceptor::Type::kNone;
  out.payload.clear();
  out.expires_at_ms = 0;
}

/// Returns nullopt unless `text` is a number as a server prints it.
std::optional<int64_t> parse_counter(std::string_view text) {
  const bool has_needless_zero = text.starts_with("-0") || (text.starts_with('0') && text != "0");
  return has_needless_zero ? std::nullopt : base::parse_integer<int64_t>(text);
}

enum class Time : uint8_t { kSeconds, kMilliseconds, kAtSeconds, kAtMilliseconds };

/// Returns the expiry in milliseconds since the epoch, or nullopt if it is out of range.
std::optional<int64_t> instant_of(int64_t amount, Time unit, int64_t now_ms) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  const bool seconds = unit == Time::kSeconds || unit == Time::kAtSeconds;
  if (seconds && (amount > kMax / 1000 || amount < -(kMax / 1000))) return std::nullopt;
  if (seconds) amount *= 1000;
  const bool relative = unit == Time::kSeconds || unit == Time::kMilliseconds;
  if (!relative) return amount;
  if (amount > kMax - now_ms) return std::nullopt;
  return amount + now_ms;
}

struct SetOptions {
  bool only_new = false;
  bool only_old = false;
  bool get = false;
  bool keep_ttl = false;
  std::optional<Time> unit;
  std::string_view time;
};

std::optional<Time> time_option(std::string_view word) {
  if (equal_ignoring_case(word, "EX")) return Time::kSeconds;
  if (equal_ignoring_case(word, "PX")) return Time::kMilliseconds;
  if (equal_ignoring_case(word, "EXAT")) return Time::kAtSeconds;
  if (equal_ignoring_case(word, "PXAT")) return Time::kAtMilliseconds;
  return std::nullopt;
}

void refuse_expiry(Plan& out, std::string_view command) {
  answer(out, "-ERR invalid expire time in '");
  for (const char c : command) out.reply.push_back(base::ascii_lower(c));
  out.reply.append("' command\r\n");
}

/// Plans one write on one base state. Each plan_ method fills in the plan.
class WritePlanner {
 public:
  WritePlanner(const QuorumCommand& command, const BaseState& base, std::string_view read_reply,
               int64_t now_ms, Plan& out)
      : command_(command), base_(base), read_reply_(read_reply), now_ms_(now_ms), out_(out) {}

  void plan();

 private:
  using Kind = QuorumCommand::Kind;

  // The server computes the result of these writes.
  void plan_on_server();
  void plan_transaction();
  void plan_pop();

  // The proxy computes the result of these writes.
  void plan_set();
  void plan_setex();
  void plan_getset();
  void plan_getex();
  void plan_expire();
  void plan_counter();
  void write_expiry(int64_t expires_at_ms);

  /// Returns true if `read_reply_` holds the key's string. Otherwise plans a read or WRONGTYPE.
  bool has_old_value();
  std::string_view old_value() const { return wire::text_of_bulk(read_reply_).value_or(""); }
  std::string_view part(size_t index) const { return command_.arguments()[index]; }
  uint32_t argument_count() const { return command_.arguments().count(); }

  const QuorumCommand& command_;
  const BaseState& base_;
  const std::string_view read_reply_;
  const int64_t now_ms_;
  Plan& out_;
};

void WritePlanner::plan() {
  if (command_.kind() != Kind::kCommand) return plan_on_server();
  switch (command_.id()) {
    case RedisCommand::kSet: return plan_set();
    case RedisCommand::kSetex:
    case RedisCommand::kPsetex: return plan_setex();
    case RedisCommand::kSetnx:
      if (base_.present()) return answer(out_, ":0\r\n");
      write_string(out_, part(2), 0);
      out_.reply = ":1\r\n";
      return;
    case RedisCommand::kGetset: return plan_getset();
    case RedisCommand::kGetdel:
      if (!base_.present()) return answer(out_, "_\r\n");
      if (!has_old_value()) return;
      write_deleted(out_);
      out_.reply = read_reply_;
      return;
    case RedisCommand::kGetex: return plan_getex();
    case RedisCommand::kDel:
    case RedisCommand::kUnlink:
      if (!base_.present()) return answer(out_, ":0\r\n");
      write_deleted(out_);
      out_.reply = ":1\r\n";
      return;
    case RedisCommand::kExpire:
    case RedisCommand::kPexpire:
    case RedisCommand::kExpireat:
    case RedisCommand::kPexpireat: return plan_expire();
    case RedisCommand::kPersist:
      if (!base_.present() || base_.expires_at_ms == 0) return answer(out_, ":0\r\n");
      write_expiry(0);
      out_.reply = ":1\r\n";
      return;
    default: return command_.runs_in_proxy() ? plan_counter() : plan_on_server();
  }
}

void WritePlanner::plan_on_server() {
  const std::optional<Watched> watched = command_.watched();
  if (watched && base_.has_changed_since(*watched)) return answer(out_, "_\r\n");
  out_.kind =
      command_.quorum_class() == QuorumClass::kState ? Plan::Kind::kState : Plan::Kind::kDelta;
  out_.arguments = command_.arguments().bulks();
  out_.argument_count = argument_count();
  switch (command_.kind()) {
    case Kind::kTransaction: plan_transaction(); break;
    case Kind::kScript:
      out_.body = command_.id() == RedisCommand::kEvalRo ? acceptor::Body::kReader
                                                         : acceptor::Body::kScript;
      out_.shown_keys = command_.shown_keys();
      break;
    case Kind::kCommand:
      out_.reply_from = reply_from(command_.id());
      if (is_waiting_pop(command_.id())) plan_pop();
      break;
    case Kind::kCommitGroup:
    case Kind::kStep: break;  // they have plans of their own
  }
}

void WritePlanner::plan_transaction() {
  out_.body = acceptor::Body::kTransaction;
  size_t messages = 0;
  bool has_grown = false;
  out_.kind = Plan::Kind::kDelta;
  for (size_t at = 0; at < argument_count();) {
    const QueuedCommand queued = QueuedCommand::next(command_.arguments(), at);
    if (!is_the_same_everywhere(queued.id, queued.arguments)) out_.kind = Plan::Kind::kState;
    if (queued.publishes()) {
      ++messages;
      for (const std::string_view word : queued.arguments) wire::append_bulk(out_.messages, word);
    } else if (queued.id != RedisCommand::kUnknown) {
      // The flag denyoom marks the commands that can create a key. A later write may delete the
      // key.
      const auto flags = wire::spec_of(queued.id).flags;
      out_.may_make_key |= has_grown && flags.has(wire::CommandFlag::kWrite);
      has_grown |= flags.has(wire::CommandFlag::kDenyoom);
    }
  }
  if (!command_.touches_no_key()) return;
  out_.kind = Plan::Kind::kReply;
  wire::append_array(out_.reply, messages);
  for (; messages > 0; --messages) wire::append_integer(out_.reply, 0);
}

void WritePlanner::plan_pop() {
  if (!base_.present()) return answer(out_, "_\r\n");
  const auto pop = without_waiting(command_.id(), command_.arguments().words());
  out_.arguments.clear();
  for (const std::string_view arg : pop) wire::append_bulk(out_.arguments, arg);
  out_.argument_count = static_cast<uint32_t>(pop.size());
}

bool WritePlanner::has_old_value() {
  if (base_.type != acceptor::Type::kString) {
    answer(out_, kWrongType);
    return false;
  }
  if (!read_reply_.empty()) return true;
  out_.kind = Plan::Kind::kRead;
  wire::append_bulk(out_.arguments, "GET");
  wire::append_bulk(out_.arguments, command_.key());
  out_.argument_count = 2;
  return false;
}

void WritePlanner::write_expiry(int64_t expires_at_ms) {
  if (command_.runs_in_proxy()) {
    if (has_old_value()) write_string(out_, old_value(), expires_at_ms);
    return;
  }
  out_.kind = Plan::Kind::kDelta;
  out_.body = acceptor::Body::kNothing;
  out_.shape = Plan::Shape::kFixed;
  out_.expires_at_ms = expires_at_ms;
}

void WritePlanner::plan_counter() {
  const RedisCommand id = command_.id();
  const auto amount = argument_count() > 2 ? parse_counter(part(2)) : 1;
  if (!amount) return answer(out_, kNotInteger);
  const bool subtracts = id == RedisCommand::kDecr || id == RedisCommand::kDecrby;
  if (subtracts && *amount == INT64_MIN) return answer(out_, "-ERR decrement would overflow\r\n");
  if (base_.present() && !has_old_value()) return;
  const auto before = base_.present() ? parse_counter(old_value()) : 0;
  if (!before) return answer(out_, kNotInteger);
  int64_t after = 0;
  if (__builtin_add_overflow(*before, subtracts ? -*amount : *amount, &after)) {
    return answer(out_, "-ERR increment or decrement would overflow\r\n");
  }
  char digits[20];
  write_string(out_, {digits, std::to_chars(digits, std::end(digits), after).ptr},
               out_.expires_at_ms);
  wire::append_integer(out_.reply, after);
}

void WritePlanner::plan_set() {
  SetOptions options;
  for (size_t i = 3; i < argument_count(); ++i) {
    const std::string_view word = part(i);
    const auto unit = time_option(word);
    if (unit && !options.unit && !options.keep_ttl && i + 1 < argument_count()) {
      options.unit = unit;
      options.time = part(++i);
    } else if (equal_ignoring_case(word, "NX") && !options.only_old) {
      options.only_new = true;
    } else if (equal_ignoring_case(word, "XX") && !options.only_new) {
      options.only_old = true;
    } else if (equal_ignoring_case(word, "GET")) {
      options.get = true;
    } else if (equal_ignoring_case(word, "KEEPTTL") && !options.unit) {
      options.keep_ttl = true;
    } else {
      return answer(out_, kSyntax);
    }
  }
  int64_t expires = options.keep_ttl && base_.present() ? base_.expires_at_ms : 0;
  if (options.unit) {
    const auto amount = base::parse_integer<int64_t>(options.time);
    if (!amount) return answer(out_, kNotInteger);
    const auto at = instant_of(*amount, *options.unit, now_ms_);
    if (*amount <= 0 || !at || *at <= 0) return refuse_expiry(out_, part(0));
    expires = *at;
  }
  std::string_view old = "_\r\n";
  if (options.get && base_.present()) {
    if (!has_old_value()) return;
    old = read_reply_;
  }
  const bool refused =
      (options.only_new && base_.present()) || (options.only_old && !base_.present());
  if (refused) return answer(out_, options.get ? old : "_\r\n");
  if (expires != 0 && expires <= now_ms_) {
    write_deleted(out_);
    out_.may_make_key = true;  // for WATCH, the key is made and expires at once
  } else {
    write_string(out_, part(2), expires);
  }
  out_.reply = options.get ? old : "+OK\r\n";
}

void WritePlanner::plan_setex() {
  const auto amount = base::parse_integer<int64_t>(part(2));
  if (!amount) return answer(out_, kNotInteger);
  const auto unit = command_.id() == RedisCommand::kSetex ? Time::kSeconds : Time::kMilliseconds;
  const auto at = instant_of(*amount, unit, now_ms_);
  if (*amount <= 0 || !at) return refuse_expiry(out_, part(0));
  write_string(out_, part(3), *at);
  out_.reply = "+OK\r\n";
}

void WritePlanner::plan_getset() {
  std::string_view old = "_\r\n";
  if (base_.present()) {
    if (!has_old_value()) return;
    old = read_reply_;
  }
  write_string(out_, part(2), 0);
  out_.reply = old;
}

void WritePlanner::plan_getex() {
  // The checks have the same order as in a server: the options, the key, the time.
  std::optional<Time> unit;
  std::string_view time;
  bool persist = false;
  for (size_t i = 2; i < argument_count(); ++i) {
    const auto word = time_option(part(i));
    if (word && !persist && unit.value_or(*word) == *word && i + 1 < argument_count()) {
      unit = word;
      time = part(++i);
    } else if (equal_ignoring_case(part(i), "PERSIST") && !unit) {
      persist = true;
    } else {
      return answer(out_, kSyntax);
    }
  }
  if (!base_.present()) return answer(out_, "_\r\n");
  if (base_.type != acceptor::Type::kString) return answer(out_, kWrongType);
  std::optional<int64_t> expires;
  if (persist) expires = 0;
  if (unit) {
    const auto amount = base::parse_integer<int64_t>(time);
    if (!amount) return answer(out_, kNotInteger);
    expires = instant_of(*amount, *unit, now_ms_);
    if (*amount <= 0 || !expires) return refuse_expiry(out_, part(0));
  }
  if (!has_old_value()) return;
  if (!expires || *expires == base_.expires_at_ms) return answer(out_, read_reply_);
  if (*expires != 0 && *expires <= now_ms_) {
    write_deleted(out_);
  } else {
    write_expiry(*expires);
  }
  out_.reply = read_reply_;
}

void WritePlanner::plan_expire() {
  bool nx = false;
  bool xx = false;
  bool gt = false;
  bool lt = false;
  for (size_t i = 3; i < argument_count(); ++i) {
    bool* option = equal_ignoring_case(part(i), "NX")   ? &nx
                   : equal_ignoring_case(part(i), "XX") ? &xx
                   : equal_ignoring_case(part(i), "GT") ? &gt
                   : equal_ignoring_case(part(i), "LT") ? &lt
                                                        : nullptr;
    if (option == nullptr) {
      out_.kind = Plan::Kind::kReply;
      return wire::append_error(out_.reply, "ERR Unsupported option " + std::string(part(i)));
    }
    *option = true;
  }
  if (nx && (xx || gt || lt)) {
    return answer(out_, "-ERR NX and XX, GT or LT options at the same time are not compatible\r\n");
  }
  if (gt && lt) {
    return answer(out_, "-ERR GT and LT options at the same time are not compatible\r\n");
  }
  const auto amount = base::parse_integer<int64_t>(part(2));
  if (!amount) return answer(out_, kNotInteger);
  const Time unit = command_.id() == RedisCommand::kExpire     ? Time::kSeconds
                    : command_.id() == RedisCommand::kPexpire  ? Time::kMilliseconds
                    : command_.id() == RedisCommand::kExpireat ? Time::kAtSeconds
                                                               : Time::kAtMilliseconds;
  const auto at = instant_of(*amount, unit, now_ms_);
  if (!at) return refuse_expiry(out_, part(0));
  const int64_t current = base_.expires_at_ms;  // 0: no expiry
  const bool refused = !base_.present() || (nx && current != 0) || (xx && current == 0) ||
                       (gt && (current == 0 || *at <= current)) ||
                       (lt && current != 0 && *at >= current);
  if (refused) return answer(out_, ":0\r\n");
  if (*at <= now_ms_) {
    write_deleted(out_);
  } else {
    write_expiry(*at);
  }
  out_.reply = ":1\r\n";
}

}  // namespace

bool is_the_same_everywhere(RedisCommand id, std::span<const std::string_view> words) {
  using enum RedisCommand;
  switch (id) {
    case kSet:
      return std::none_of(words.begin() + 3, words.end(),
                          [](std::string_view word) { return time_option(word).has_value(); });
    case kUnknown:
    case kSetex:
    case kPsetex:
    case kGetex:
    case kExpire:
    case kPexpire:
    case kExpireat:
    case kPexpireat:
    case kTtl:
    case kPttl:
    case kExpiretime:
    case kPexpiretime: return false;
    default: return wire::traits_of(id).quorum_class != QuorumClass::kState;
  }
}

void plan_write(const QuorumCommand& command, const BaseState& base, std::string_view read_reply,
                int64_t now_ms, Plan& out) {
  ASSERT(!command.is_read());
  out.shape = Plan::Shape::kAsIs;
  out.body = acceptor::Body::kCommand;
  out.reply_from = acceptor::ReplyFrom::kCommand;
  out.arguments.clear();
  out.argument_count = 0;
  out.shown_keys = 0;
  out.reply.clear();
  out.messages.clear();
  out.mark.clear();
  out.may_make_key = false;
  out.expires_at_ms = base.present() ? base.expires_at_ms : 0;
  if (command.is_commit_group()) return plan_group(command, base, read_reply, now_ms, out);
  WritePlanner(command, base, read_reply, now_ms, out).plan();
}

}  // namespace quorate::redis
