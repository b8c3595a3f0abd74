#include "backends/redis/quorum/commit_group.h"

#include <algorithm>
#include <array>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// The most words that the plan of a group adds to those of a member.
constexpr uint32_t kHeadsOfMember = 2;

/// Returns true if the reply has the same size on each replica, and passes Lua unchanged.
bool has_stable_reply(RedisCommand id) {
  using enum RedisCommand;
  constexpr std::array kOthers = {
      kSrandmember, kHrandfield,  kZrandmember,       kXpending,
      kWatch,       kXinfoStream, kXinfoGroups,       kXinfoConsumers,
      kBitfieldRo,  kExpiretime,  kPexpiretime,       kGeosearch,
      kGeoradius,   kGeoradiusRo, kGeoradiusbymember, kGeoradiusbymemberRo};
  return std::ranges::find(kOthers, id) == kOthers.end() &&
         !has_trait(id, wire::CommandTrait::kScansKey);
}

/// The messages of a script that this guess misses are published all the same.
bool seems_to_publish(std::string_view body) {
  const std::string text = base::lower(body);
  return text.contains("publish',") || text.contains("publish\",");
}

bool may_script_join(const QuorumCommand& script) {
  const std::string_view body = script.arguments()[0];
  const size_t comment = body.rfind(kCallerComment);
  // A group begins with a write, so SCRIPT KILL cannot end its scripts.
  const bool is_new = comment != std::string_view::npos &&
                      body.substr(comment + kCallerComment.size()).starts_with('0');
  return script.id() == RedisCommand::kEval && script.shown_keys() == 1 &&
         script.arguments()[1] == script.key() && !is_new && !seems_to_publish(body);
}

bool may_transaction_join(const QuorumCommand& transaction) {
  for (size_t at = 0; at < transaction.arguments().count();) {
    const QueuedCommand queued = QueuedCommand::next(transaction.arguments(), at);
    if (queued.publishes() || !has_stable_reply(queued.id)) return false;
  }
  return !transaction.touches_no_key();
}

std::string bulks_of_get(std::string_view key) {
  std::string bulks;
  wire::append_bulk(bulks, "GET");
  wire::append_bulk(bulks, key);
  return bulks;
}

/// Computes the result of a group in the proxy: each member is planned on the result of the last.
class LocalRun {
 public:
  LocalRun(const BaseState& base, std::string_view value, int64_t now_ms)
      : state_(base), value_(value), now_ms_(now_ms) {}

  /// Returns false if a server must run a member. Otherwise fills in the plan.
  bool plan(const QuorumCommand& group, Plan& out);
  /// Returns true if no member writes. REQUIRES: plan() has run.
  bool changes_nothing() const { return !has_new_value_ && !has_new_expiry_ && !has_server_write_; }

 private:
  void read(const QuorumCommand& member);
  void write(const QuorumCommand& member);
  /// Goes on with any value, only to find out whether a later member needs a server.
  void go_on_without_value() {
    lacks_value_ = true;
    value_ = "$1\r\n0\r\n";
  }

  BaseState state_;
  std::string_view value_;  // the key's string as a bulk, or empty if it is not known
  std::string new_value_;
  const int64_t now_ms_;
  Plan step_;
  bool has_new_value_ = false;
  bool has_new_expiry_ = false;
  bool has_existed_ = false;
  bool lacks_value_ = false;
  bool has_server_read_ = false;
  bool has_server_write_ = false;
};

bool LocalRun::plan(const QuorumCommand& group, Plan& out) {
  GroupReply replies(out.reply);
  QuorumCommand member;
  for (uint32_t i = 0; i < group.member_count() && !has_server_write_; ++i) {
    if (out.reply.size() > group.reply_room() && !has_server_read_) break;
    group.get_member(i, member);
    member.is_read() ? read(member) : write(member);
    if (!has_server_read_) replies.add(step_.reply);
  }
  replies.end();
  if (has_server_read_ || has_server_write_) return false;
  out.expires_at_ms = state_.expires_at_ms;
  out.may_make_key = has_existed_;
  if (lacks_value_) {
    out.kind = Plan::Kind::kRead;
    out.arguments = bulks_of_get(group.key());
    out.argument_count = 2;
  } else if (has_new_value_) {
    out.kind = Plan::Kind::kFull;
    out.form = state_.present() ? acceptor::Form::kString : acceptor::Form::kDeleted;
    out.type = state_.type;
    out.payload = wire::text_of_bulk(value_).value_or("");
  } else if (has_new_expiry_) {
    out.kind = Plan::Kind::kDelta;
    out.body = acceptor::Body::kNothing;
    out.shape = Plan::Shape::kFixed;
  } else {
    out.kind = Plan::Kind::kReply;
  }
  return true;
}

void LocalRun::read(const QuorumCommand& member) {
  const acceptor::ReadForm form = member.read_form();
  has_server_read_ |= form == acceptor::ReadForm::kCommand;
  const bool is_string = state_.type == acceptor::Type::kString;
  if (form == acceptor::ReadForm::kString && is_string && value_.empty()) go_on_without_value();
  step_.reply.clear();
  if (has_server_read_) return;
  finish_read(member, {state_.version, state_.type, state_.expires_at_ms, {}},
              is_string ? value_ : "_\r\n", now_ms_, step_.reply);
}

void LocalRun::write(const QuorumCommand& member) {
  plan_write(member, state_, value_, now_ms_, step_);
  if (step_.kind == Plan::Kind::kRead) {
    go_on_without_value();
    plan_write(member, state_, value_, now_ms_, step_);
  }
  if (step_.kind == Plan::Kind::kReply) return;
  if (step_.kind == Plan::Kind::kFull) {
    has_new_value_ = true;
    state_.type = step_.type;
    new_value_.clear();
    if (state_.present()) wire::append_bulk(new_value_, step_.payload);
    value_ = new_value_;
    has_existed_ |= state_.present() || step_.may_make_key;
  } else if (step_.body == acceptor::Body::kNothing) {
    has_new_expiry_ = true;
  } else {
    has_server_write_ = true;
  }
  state_.expires_at_ms = step_.expires_at_ms;
}

/// Plans a group in which no member writes. It gets no version, which would disturb other readers
/// and WATCH. So one read of the owner serves the members up to the first that needs another read.
void plan_reads(const QuorumCommand& group, const BaseState& base, std::string_view read_reply,
                int64_t now_ms, Plan& out) {
  GroupReply replies(out.reply);
  QuorumCommand member;
  Plan step;
  const std::string get_bulks = bulks_of_get(group.key());
  const acceptor::Read get{.arguments = get_bulks, .argument_count = 2};
  for (uint32_t i = 0; i < group.member_count() && out.reply.size() <= group.reply_room(); ++i) {
    group.get_member(i, member);
    acceptor::Read read;
    if (!member.is_read()) {
      plan_write(member, base, {}, now_ms, step);
      if (step.kind == Plan::Kind::kRead) read = get;
    } else if (member.read_form() == acceptor::ReadForm::kString) {
      read = get;
    } else if (member.read_form() == acceptor::ReadForm::kCommand) {
      member.set_command_of(read);
    }
    if (out.arguments.empty()) {
      out.arguments = read.arguments;
      out.argument_count = read.argument_count;
    } else if (!read.arguments.empty() && read.arguments != out.arguments) {
      break;
    }
    if (read_reply.empty() && !out.arguments.empty()) {
      out.kind = Plan::Kind::kRead;
      return;
    }
    step.reply.clear();
    if (member.is_read()) {
      finish_read(member, {base.version, base.type, base.expires_at_ms, {}}, read_reply, now_ms,
                  step.reply);
    } else {
      plan_write(member, base, read_reply, now_ms, step);
    }
    replies.add(step.reply);
  }
  replies.end();
  out.kind = Plan::Kind::kReply;
}

/// Plans a group that the servers run.
class ServerRun {
 public:
  explicit ServerRun(Plan& out) : out_(out) {}

  void plan(const QuorumCommand& group, uint32_t members);

 private:
  void add_head(char letter, size_t words) {
    wire::append_bulk(out_.arguments, letter + std::to_string(words));
    ++out_.argument_count;
  }
  void add_words(std::span<const std::string_view> words) {
    for (const std::string_view word : words) wire::append_bulk(out_.arguments, word);
    out_.argument_count += static_cast<uint32_t>(words.size());
  }
  void add_command(const QuorumCommand& member);
  void note(RedisCommand id, std::span<const std::string_view> words);

  Plan& out_;
  bool has_grown_ = false;
};

void ServerRun::plan(const QuorumCommand& group, uint32_t members) {
  out_.kind = Plan::Kind::kDelta;
  out_.body = acceptor::Body::kCommitGroup;
  QuorumCommand member;
  for (uint32_t i = 0; i < std::min(group.member_count(), members); ++i) {
    group.get_member(i, member);
    const BulkArguments& arguments = member.arguments();
    if (member.kind() == QuorumCommand::Kind::kCommand) {
      add_command(member);
      continue;
    }
    const bool is_script = member.kind() == QuorumCommand::Kind::kScript;
    add_head(is_script ? 'S' : 'T', arguments.count());
    out_.arguments.append(arguments.bulks());
    out_.argument_count += arguments.count();
    if (is_script) out_.kind = Plan::Kind::kState;
    for (size_t at = 0; !is_script && at < arguments.count();) {
      const QueuedCommand queued = QueuedCommand::next(arguments, at);
      note(queued.id, queued.arguments);
    }
  }
}

void ServerRun::add_command(const QuorumCommand& member) {
  std::vector<std::string_view> words = member.arguments().words();
  if (is_waiting_pop(member.id())) words = without_waiting(member.id(), words);
  add_head(member.is_read() ? 'Q' : 'C', 1 + words.size());
  add_head(acceptor::letter_of(reply_in_group_from(member.id())), words.size());
  add_words(words);
  note(member.id(), words);
}

void ServerRun::note(RedisCommand id, std::span<const std::string_view> words) {
  if (!is_the_same_everywhere(id, words)) out_.kind = Plan::Kind::kState;
  if (id == RedisCommand::kUnknown) return;
  // As in a transaction: a later write may delete the key that an earlier one has created.
  const auto flags = wire::spec_of(id).flags;
  out_.may_make_key |= has_grown_ && flags.has(wire::CommandFlag::kWrite);
  has_grown_ |= flags.has(wire::CommandFlag::kDenyoom);
}

}  // namespace

bool may_join_group(const QuorumCommand& command) {
  if (command.is_coordinated() || command.watched() || command.size() > kMaxGroupBytes)
    return false;
  switch (command.kind()) {
    case QuorumCommand::Kind::kCommand: return has_stable_reply(command.id());
    case QuorumCommand::Kind::kTransaction: return may_transaction_join(command);
    case QuorumCommand::Kind::kScript: return may_script_join(command);
    case QuorumCommand::Kind::kCommitGroup: return true;
    case QuorumCommand::Kind::kStep: break;
  }
  return false;
}

bool has_order_to_keep(RedisCommand id) {
  return id == RedisCommand::kHgetall || id == RedisCommand::kSmembers;
}

acceptor::ReplyFrom reply_in_group_from(RedisCommand id) {
  return has_order_to_keep(id) ? acceptor::ReplyFrom::kCommandResp2 : reply_from(id);
}

void plan_group(const QuorumCommand& group, const BaseState& base, std::string_view read_reply,
                int64_t now_ms, Plan& out) {
  LocalRun local(base, read_reply, now_ms);
  if (local.plan(group, out)) return;
  out.reply.clear();
  if (local.changes_nothing()) return plan_reads(group, base, read_reply, now_ms, out);
  ServerRun(out).plan(group, base.group_members);
}

PlannedMember take_planned_member(std::span<const std::string_view>& arguments) {
  const std::string_view head = arguments.front();
  const auto count = base::parse_integer<size_t>(head.substr(1));
  ASSERT(count && *count < arguments.size());
  const PlannedMember member{head.front(), arguments.subspan(1, *count)};
  arguments = arguments.subspan(1 + *count);
  return member;
}

void GroupReply::add(std::string_view reply) {
  wire::RespCursor cursor(reply);
  cursor.skip();
  // Without room for the framing, its few bytes would copy a large reply once more.
  constexpr size_t kFramingBytes = 64;
  if (reply.size() > kMaxGroupBytes) out_.reserve(out_.size() + reply.size() + kFramingBytes);
  wire::append_bulk(out_, cursor.at_end() ? reply : std::string_view());
  ++count_;
}

bool GroupReply::end() {
  if (count_ != 0) out_.insert(begin_, "*" + std::to_string(count_) + "\r\n");
  return count_ != 0;
}

// ---- The members of QuorumCommand that concern only commit groups.

bool QuorumCommand::count_in_group(const QuorumCommand& command) {
  const uint32_t words = command.is_commit_group() ? command.group_.words
                                                   : command.arguments_.count() + kHeadsOfMember;
  if (group_.words + words > acceptor::kMaxArguments) return false;
  group_.words += words;
  group_.writes += command.write_count();
  if (command.needs_base()) class_ = QuorumClass::kDelta;
  return true;
}

bool QuorumCommand::add_to_group(const QuorumCommand& command) {
  if (!is_commit_group()) {
    clear();
    kind_ = QuorumCommand::Kind::kCommitGroup;
    class_ = QuorumClass::kBlind;
    id_ = RedisCommand::kExec;
    script_key_ = command.key();
  }
  if (member_count() + command.member_count() > kMaxGroupMembers ||
      size() + command.size() > kMaxGroupBytes || !count_in_group(command)) {
    return false;
  }
  if (command.is_commit_group()) {
    arguments_.add_all(command.arguments_);
    return true;
  }
  std::string encoded;
  command.encode(encoded);
  arguments_.add(encoded);
  return true;
}

void QuorumCommand::get_member(uint32_t index, QuorumCommand& out) const {
  const bool is_valid = out.decode(arguments_[index]);
  ASSERT(is_valid);
  out.runs_in_proxy_ = runs_in_proxy_;
}

bool QuorumCommand::classify_group() {
  if (watched_ || member_count() == 0 || member_count() > kMaxGroupMembers) return false;
  class_ = QuorumClass::kBlind;
  id_ = RedisCommand::kExec;
  key_index_ = shown_keys_ = 0;
  QuorumCommand member;
  for (uint32_t i = 0; i < member_count(); ++i) {
    // Groups within groups could be nested until the stack ends.
    if (arguments_[i].empty() ||
        arguments_[i].front() > static_cast<char>(QuorumCommand::Kind::kScript) ||
        !member.decode(arguments_[i]) || member.key() != script_key_ || !may_join_group(member) ||
        !count_in_group(member)) {
      return false;
    }
  }
  return true;
}

}  // namespace quorate::redis
