#include "proxy/redis/codec/rename_filter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backends/redis/server_release.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/filters/command_hooks.h"

namespace quorate::redis {

namespace {

constexpr uint32_t kMaxRenameAttempts = 50;

/// Returns the strings and numbers of a reply, in their order.
std::vector<std::string_view> texts_in_reply(std::string_view reply) {
  std::vector<std::string_view> texts;
  wire::RespCursor cursor(reply);
  for (wire::RespElement element; cursor.read(element);) {
    if (element.is_bulk() || element.type == ':') texts.push_back(element.text);
  }
  return texts;
}

/// Returns the client's reply, or "" after a conflict.
std::string_view result_of_rename(std::string_view exec, bool is_nx) {
  wire::RespCursor cursor(exec);
  wire::RespElement header;
  if (cursor.read(header) && header.is_nil()) return {};
  for (std::string_view one = cursor.skip(); !one.empty(); one = cursor.skip()) {
    if (one.starts_with('-')) return one;
  }
  return is_nx ? ":1\r\n" : kOkReply;
}

/// The table lacks the commands for the expiry of fields. They have the key of HMGET and HDEL.
wire::CommandSpec spec_of_field_expiry(std::string_view name) {
  const bool writes = name == "HPEXPIREAT";
  wire::CommandSpec spec =
      wire::spec_of(writes ? wire::RedisCommand::kHdel : wire::RedisCommand::kHmget);
  spec.name = writes ? "hpexpireat" : "hpexpiretime";
  spec.id = wire::RedisCommand::kUnknown;
  return spec;
}

}  // namespace

bool RenameFilter::takes(const Command& command) const {
  const Session& session = command.session;
  if (session.transaction != nullptr || session.is_raw || command.arguments.size() != 3 ||
      command.arguments[1] == command.arguments[2]) {
    return false;
  }
  return std::ranges::all_of(command.arguments.subspan(1), [&](std::string_view name) {
    const relay::ListedKey key = relay_.values.find(session, name);
    const PoolPlan& pool = *relay_.pools[key.pool].plan;
    return key.encrypt && !pool.has_lease(name) && !pool.distrusts_backends();
  });
}

const PoolPlan& RenameFilter::pool_of(const Command& command) const {
  return *relay_.pools[relay_.values.find(command.session, command.arguments[1]).pool].plan;
}

DispatchResult RenameFilter::run(const Command& command, const Next& next) {
  using enum wire::RedisCommand;
  Session& session = command.session;
  if (command.spec.id != kRename && command.spec.id != kRenamenx) return next(command);
  if (!session.is_renaming() && !takes(command)) return next(command);
  session.own_hooks().is_renaming = true;
  Rename& rename = renames_[session];
  while (!session.closing && !session.dead) {
    if (session.slots.in_flight() != 0) return Wait::kAnswered;
    if (!rename.requests.empty() && !rename.reply.starts_with('-')) {
      const DispatchResult progress = send(session, rename.requests.front(), next);
      if (!progress.is_done()) return progress;
      rename.requests.pop_front();
    } else if (rename.step == Step::kNone && session.transaction != nullptr) {
      const DispatchResult progress =
          send(session, wire::encode_command({in_multi(session) ? "DISCARD" : "UNWATCH"}), next);
      if (!progress.is_done()) return progress;
      // The client's later commands must not join this transaction.
      if (session.transaction != nullptr) session.closing = true;
    } else if (rename.result.empty()) {
      advance(command, rename);
    } else {
      break;
    }
  }
  const std::string result = std::move(rename.result);
  renames_.erase(session);
  session.hooks->is_renaming = false;
  session.last_command = static_cast<uint16_t>(command.spec.id);
  return result.empty() ? kDone : replies_.send(session, result);
}

void RenameFilter::advance(const Command& command, Rename& rename) const {
  const std::string_view from = command.arguments[1];
  const std::string_view to = command.arguments[2];
  const bool is_nx = command.spec.id == wire::RedisCommand::kRenamenx;
  const auto ask = [&](Step next, std::initializer_list<std::string_view> words) {
    rename.step = next;
    rename.requests.push_back(wire::encode_command(words));
  };
  const auto end = [&](std::string_view result) { rename.result = result; };
  const Step step = std::exchange(rename.step, Step::kNone);
  std::string reply = std::exchange(rename.reply, {});
  rename.requests.clear();
  if (step != Step::kNone && reply.starts_with('-')) {
    if (step == Step::kExpiry && reply.starts_with("-ERR unknown command"))
      return write(command, rename, {});
    return end(reply.starts_with("-WRONGTYPE") ? "" : reply);  // the key has changed since TYPE
  }
  switch (step) {
    case Step::kNone:
      if (++rename.attempts > kMaxRenameAttempts)
        return end("-TRYAGAIN the keys change too often for a rename under encrypt_prefixes\r\n");
      ask(Step::kType, {"WATCH", from, to});
      return ask(Step::kType, {"TYPE", from});
    case Step::kType:
      if (reply == "+none\r\n") return end("-ERR no such key\r\n");
      rename.is_hash = reply == "+hash\r\n";
      if (!rename.is_hash && reply != "+string\r\n")
        return end("-ERR only strings and hashes can be renamed under encrypt_prefixes\r\n");
      if (is_nx) return ask(Step::kTarget, {"EXISTS", to});
      [[fallthrough]];
    case Step::kTarget:
      if (reply == ":1\r\n") return end(":0\r\n");
      return ask(Step::kValue, {rename.is_hash ? "HGETALL" : "GET", from});
    case Step::kValue: rename.value = std::move(reply); return ask_for_expiry(command, rename);
    case Step::kExpiry: return write(command, rename, reply);
    case Step::kExec: return end(result_of_rename(reply, is_nx));
  }
}

void RenameFilter::ask_for_expiry(const Command& command, Rename& rename) const {
  const std::vector<std::string_view> texts = texts_in_reply(rename.value);
  if (texts.empty()) return;  // the key has gone since TYPE
  const PoolPlan& pool = pool_of(command);
  const auto may_expire_fields = [this](cluster::BackendId node) {
    const std::string& version = relay_.backends[node].server_version;
    return version.empty() || release_in(version) >= release_in(kRedisVersionOfValkey);
  };
  const std::string count = std::to_string(texts.size() / 2);
  std::vector<std::string_view> words{"PEXPIRETIME", command.arguments[1]};
  if (!pool.is_quorum()) {
    // RENAME keeps the expiry of the key, but HSET ends that of a field.
    if (!rename.is_hash || std::ranges::none_of(pool.nodes, may_expire_fields))
      return write(command, rename, {});
    words = {"HPEXPIRETIME", command.arguments[1], "FIELDS", count};
    for (size_t i = 0; i < texts.size(); i += 2) words.push_back(texts[i]);
  }
  rename.step = Step::kExpiry;
  wire::append_command(rename.requests.emplace_back(), words);
}

void RenameFilter::write(const Command& command, Rename& rename, std::string_view expiry) const {
  const std::string_view from = command.arguments[1];
  const std::string_view to = command.arguments[2];
  const std::string value = std::exchange(rename.value, {});
  const std::vector<std::string_view> texts = texts_in_reply(value);
  const std::vector<std::string_view> times = texts_in_reply(expiry);
  if (std::ranges::contains(times, std::string_view("-2"))) return;  // it has just expired
  const auto add = [&](std::initializer_list<std::string_view> words) {
    rename.requests.push_back(wire::encode_command(words));
  };
  // A quorum pool has no RENAME inside MULTI. Elsewhere RENAME gives the right keyspace events.
  const bool is_quorum = pool_of(command).is_quorum();
  if (times.size() * to.size() > pool_of(command).limits.max_split) {
    rename.result = "-ERR the transaction is larger than max_split\r\n";
    return;
  }
  rename.step = Step::kExec;
  add({"MULTI"});
  add({is_quorum ? "DEL" : "RENAME", from, to});
  if (rename.is_hash) {
    std::vector<std::string_view> words{"HSET", to};
    words.insert(words.end(), texts.begin(), texts.end());
    wire::append_command(rename.requests.emplace_back(), words);
  } else {
    add({"SET", to, texts.front(), "KEEPTTL"});
  }
  for (size_t i = 0; i < times.size() && 2 * i < texts.size(); ++i) {
    if (times[i] == "-1") continue;
    is_quorum ? add({"PEXPIREAT", to, times[i]})
              : add({"HPEXPIREAT", to, times[i], "FIELDS", "1", texts[2 * i]});
  }
  add({"EXEC"});
}

DispatchResult RenameFilter::send(Session& session, std::string_view request, const Next& next) {
  wire::Request framed;
  const bool is_whole = frame_again(request, framed);
  ASSERT(is_whole);
  const wire::CommandSpec* listed = wire::find_command(framed.name());
  const wire::CommandSpec newer = spec_of_field_expiry(framed.name());
  // CLIENT REPLY is about the client's own command.
  const bool replies_off = std::exchange(session.replies_off, false);
  const bool skips_reply = std::exchange(session.skip_next_reply, false);
  const DispatchResult progress = send_with_hook(session, *this, {}, [&] {
    return next({session, listed != nullptr ? *listed : newer, framed.arguments, request});
  });
  session.replies_off = replies_off;
  session.skip_next_reply = skips_reply;
  return progress;
}

std::string_view RenameFilter::on_reply(Session& session, std::string_view,
                                        std::string_view reply) {
  if (Rename* rename = renames_.find(session))
    rename->reply = reply.empty() ? "-INDETERMINATE the reply of the server was lost\r\n" : reply;
  return {};
}

std::string_view RenameFilter::on_too_large(Session& session, std::string_view note,
                                            link::ClientLimit) {
  return on_reply(session, note, "-INDETERMINATE the reply of the server was too large\r\n");
}

}  // namespace quorate::redis
