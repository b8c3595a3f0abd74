#include "backends/redis/quorum/command_reply.h"

#include <algorithm>

#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/request_tag.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// The prefix of the version in WATCH's internal reply, if the key is absent.
constexpr std::string_view kAbsent = "absent ";

/// Appends the reply of a read that is no transaction.
void finish_one_read(RedisCommand id, const acceptor::Meta& meta, std::string_view reply,
                     int64_t now_ms, std::string& out) {
  const int64_t expires = meta.expires_at_ms;
  const auto time = [&](int64_t value) {
    wire::append_integer(out, !meta.present() ? -2 : expires == 0 ? -1 : value);
  };
  switch (id) {
    case RedisCommand::kExists:
    case RedisCommand::kTouch: return wire::append_integer(out, meta.present() ? 1 : 0);
    case RedisCommand::kType: return wire::append_simple(out, acceptor::name_of(meta.type));
    case RedisCommand::kWatch:
      return wire::append_simple(
          out, std::string(meta.present() ? "" : kAbsent) + to_string(meta.version));
    case RedisCommand::kTtl: return time((std::max<int64_t>(expires - now_ms, 0) + 500) / 1000);
    case RedisCommand::kPttl: return time(std::max<int64_t>(expires - now_ms, 0));
    case RedisCommand::kExpiretime: return time(base::saturating_add<int64_t>(expires, 500) / 1000);
    case RedisCommand::kPexpiretime: return time(expires);
    default: break;
  }
  if (id == RedisCommand::kGet && meta.type != acceptor::Type::kString) {
    if (!meta.present()) return wire::append_null(out, true);
    out.append(kWrongType);
    return;
  }
  out.append(reply);
}

void finish_queued_reads(const QuorumCommand& command, const acceptor::Meta& meta,
                         std::string_view reply, int64_t now_ms, std::string& out) {
  std::string replies;
  size_t count = 0;
  for (size_t at = 0; at < command.arguments().count(); ++count) {
    const QueuedCommand queued = QueuedCommand::next(command.arguments(), at);
    if (queued.id == RedisCommand::kMget) {
      wire::append_array(replies, 1);
      replies.append(meta.type == acceptor::Type::kString ? reply : "_\r\n");
      continue;
    }
    finish_one_read(queued.id, meta, reply, now_ms, replies);
  }
  wire::append_array(out, count);
  out.append(replies);
}

/// Converts a command's reply from RESP2 types to RESP3 types. Lua's false stands for nil, and
/// its true for 1.
void append_retyped(RedisCommand command, std::string_view reply, std::string& out) {
  const bool is_map = command == RedisCommand::kXread || command == RedisCommand::kXreadgroup;
  const bool is_scores = command == RedisCommand::kZmscore || command == RedisCommand::kGeopos;
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  for (bool first = true; !cursor.at_end(); first = false) {
    const std::string_view from = cursor.rest();
    if (!cursor.read(element)) return;
    if (first && is_map && element.is_array()) {
      wire::append_header(out, '%', element.count);
      for (int64_t pairs = element.count; pairs > 0; --pairs) {
        if (!cursor.read(element)) return;  // "*2": name and entries
        out.append(cursor.skip());
        append_retyped(RedisCommand::kUnknown, cursor.skip(), out);
      }
    } else if (first && element.is_array() && has_order_to_keep(command)) {
      const bool is_set = command == RedisCommand::kSmembers;
      wire::append_header(out, is_set ? '~' : '%', is_set ? element.count : element.count / 2);
    } else if (element.type == '#') {
      out.append(element.text == "t" ? ":1\r\n" : "_\r\n");
    } else if (is_scores && element.is_bulk()) {
      out.append(",").append(element.text).append("\r\n");
    } else {
      out.append(from, 0, from.size() - cursor.rest().size());
    }
  }
}

/// Appends the reply of a transaction. run.lua wraps each reply in an array, which is empty for
/// nil, because a Lua table cannot hold nil.
void unwrap_replies(const QuorumCommand& command, std::string_view replies, std::string& out) {
  wire::RespCursor cursor(replies);
  wire::RespElement element;
  if (!cursor.read(element) || !element.is_array()) return;
  wire::append_array(out, static_cast<size_t>(element.count));
  size_t at = 0;
  for (int64_t left = element.count; left > 0; --left) {
    const QueuedCommand queued = QueuedCommand::next(command.arguments(), at);
    if (!cursor.read(element)) return;
    if (element.count == 0) {
      out.append("_\r\n");
      continue;
    }
    const std::string_view reply = cursor.skip();
    if (reply.starts_with('(')) {
      out.append(":").append(reply, 1);
    } else if (queued.names_its_key) {
      append_with_key(command.key(), reply, out);
    } else if (queued.reply_from == acceptor::ReplyFrom::kCommandResp2) {
      append_retyped(queued.id, reply, out);
    } else {
      out.append(reply);
    }
  }
}

/// Appends the reply of a member of a commit group, which run.lua has returned as `reply`.
void finish_member(const QuorumCommand& member, std::string_view reply, std::string& out) {
  if (member.kind() == QuorumCommand::Kind::kTransaction) return unwrap_replies(member, reply, out);
  if (member.kind() == QuorumCommand::Kind::kScript)
    return append_retyped(RedisCommand::kUnknown, reply, out);
  if (reply.starts_with('(')) {
    out.append(":").append(reply, 1);
  } else if (names_its_key(member.id())) {
    append_with_key(member.key(), reply, out);
  } else if (reply_in_group_from(member.id()) == acceptor::ReplyFrom::kCommandResp2) {
    append_retyped(member.id(), reply, out);
  } else {
    out.append(reply);
  }
}

/// Appends the reply that `recorded` stands for. REQUIRES: `recorded` is not empty.
void expand_recorded(const QuorumCommand& command, std::string_view recorded, std::string& out) {
  if (!names_its_key(command.id())) return acceptor::expand_reply(recorded, out);
  std::string element;
  acceptor::expand_reply(recorded, element);
  append_with_key(command.key(), element, out);
}

/// Works like finish_write(). It takes the server's replies, or else the recorded ones.
bool finish_group(const QuorumCommand& group, const acceptor::Answer& answer, std::string& out) {
  wire::RespCursor returned(answer.kind == acceptor::AnswerKind::kOk ? answer.reply : "");
  wire::RespElement element;
  const bool is_returned = returned.read(element);
  std::string_view records = effects_of(answer.meta.reply).reply;
  GroupReply replies(out);
  QuorumCommand member;
  std::string reply;
  while (replies.count() < group.member_count()) {
    const auto recorded = take_recorded_reply(records);
    if (is_returned ? !returned.read(element) : !recorded) break;
    group.get_member(replies.count(), member);
    reply.clear();
    if (is_returned) {
      finish_member(member, element.count == 0 ? "_\r\n" : returned.skip(), reply);
    } else if (!recorded->empty()) {
      expand_recorded(member, *recorded, reply);
    }
    replies.add(reply);
  }
  return replies.end();
}

}  // namespace

void finish_read(const QuorumCommand& command, const acceptor::Meta& meta, std::string_view reply,
                 int64_t now_ms, std::string& out) {
  if (command.step().kind == Step::Kind::kRead) [[unlikely]]
    append_state(meta, out);
  if (command.id() == RedisCommand::kExec) {
    finish_queued_reads(command, meta, reply, now_ms, out);
  } else if (command.id() == RedisCommand::kStrlen && command.runs_in_proxy()) {
    wire::append_integer(out,
                         meta.present() ? std::ssize(wire::text_of_bulk(reply).value_or("")) : 0);
  } else {
    finish_one_read(command.id(), meta, reply, now_ms, out);
  }
}

std::optional<Watched> watched_version(std::string_view reply) {
  if (!reply.starts_with('+') || !reply.ends_with("\r\n")) return std::nullopt;
  reply = reply.substr(1, reply.size() - 3);
  const bool was_absent = reply.starts_with(kAbsent);
  const auto version = base::parse_version(reply.substr(was_absent ? kAbsent.size() : 0));
  if (!version) return std::nullopt;
  return Watched{*version, was_absent};
}

void append_state(const acceptor::Meta& meta, std::string& out) {
  out.push_back('+');
  acceptor::append_meta({meta.version, meta.type, meta.expires_at_ms, {}}, out);
  out.append("\r\n");
}

std::optional<BaseState> take_state(std::string_view& reply) {
  wire::RespCursor cursor(reply);
  wire::RespElement line;
  if (!cursor.read(line) || line.type != '+') return std::nullopt;
  const auto meta = acceptor::parse_meta(line.text);
  if (!meta) return std::nullopt;
  reply = cursor.rest();
  return BaseState{meta->version, meta->type, meta->expires_at_ms};
}

bool finish_write(const QuorumCommand& command, const Plan& plan, const acceptor::Answer& answer,
                  std::string& out) {
  if (plan.kind == Plan::Kind::kFull || plan.shape == Plan::Shape::kFixed) {
    out.append(plan.reply);
    return true;
  }
  if (command.is_commit_group()) return finish_group(command, answer, out);
  const std::string_view recorded = effects_of(answer.meta.reply).reply;
  if (!recorded.empty()) {
    expand_recorded(command, recorded, out);
    return true;
  }
  // A replica that only received the state answers OK without a reply.
  if (answer.kind != acceptor::AnswerKind::kOk || answer.reply.empty()) return false;
  if (plan.body == acceptor::Body::kTransaction) {
    unwrap_replies(command, answer.reply, out);
  } else if (plan.reply_from == acceptor::ReplyFrom::kCommandResp2) {
    append_retyped(command.id(), answer.reply, out);
  } else if (names_its_key(command.id())) {
    append_with_key(command.key(), answer.reply, out);
  } else {
    out.append(answer.reply);
  }
  return true;
}

wire::ReplyShape reply_shape_of(const QuorumCommand& command) {
  if (command.kind() == QuorumCommand::Kind::kTransaction) return {.nil_is_array = true};
  if (command.kind() != QuorumCommand::Kind::kCommand) return {};
  return wire::reply_shape_of(command.id(), command.arguments().words());
}

std::vector<wire::ReplyShape> queued_shapes_of(const QuorumCommand& command) {
  std::vector<wire::ReplyShape> shapes;
  if (command.kind() != QuorumCommand::Kind::kTransaction) return shapes;
  for (size_t at = 0; at < command.arguments().count();) {
    const QueuedCommand queued = QueuedCommand::next(command.arguments(), at);
    shapes.push_back(queued.names_its_key ? wire::ReplyShape{.nil_is_array = true}
                                          : wire::reply_shape_of(queued.id, queued.arguments));
  }
  return shapes;
}

}  // namespace quorate::redis
