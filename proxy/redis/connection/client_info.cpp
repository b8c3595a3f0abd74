#include "proxy/redis/connection/client_info.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/redis/common/command.h"

namespace quorate::redis {

namespace {

std::string client_flags_of(const Session& session) {
  std::string flags;
  if (session.monitor != nullptr) flags.push_back('O');
  if (session.is_subscribed()) flags.push_back('P');
  if (in_multi(session)) flags.push_back('x');
  if (session.counts_as_blocked) flags.push_back('b');
  if (session.tracking != nullptr) {
    flags.push_back('t');
    if (session.tracking->lost_target) flags.push_back('R');
    if (session.tracking->options.broadcasts) flags.push_back('B');
  }
  return flags.empty() ? "N" : flags;
}

}  // namespace

bool is_client_name(std::string_view name) {
  return std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; });
}

std::string_view client_name_of(const Session& session) {
  return session.details != nullptr ? std::string_view(session.details->name) : std::string_view();
}

std::string_view user_name_of(const Session& session) {
  return session.details != nullptr ? std::string_view(session.details->user) : "default";
}

int64_t redirect_of(const Session& session) {
  if (session.tracking == nullptr) return -1;
  return static_cast<int64_t>(session.tracking->options.redirect);
}

void append_client_info(const Session& session, size_t running, base::Instant now,
                        std::string& out) {
  const auto seconds = [now](base::Instant since) {
    return std::to_string(std::chrono::duration_cast<std::chrono::seconds>(now - since).count());
  };
  bool first = true;
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!std::exchange(first, false)) out.push_back(' ');
    out.append(name).append("=").append(value);
  };
  const auto number = [&](std::string_view name, uint64_t value) {
    add(name, std::to_string(value));
  };
  const bool known = session.last_command < wire::kRedisCommandCount;
  number("id", session.client_id);
  add("addr", session.peer.text(session.local_address()));
  add("laddr", session.local_address());
  add("fd", "-1");
  add("name", client_name_of(session));
  add("age", seconds(session.created));
  add("idle", seconds(session.last_input));
  add("flags", client_flags_of(session));
  number("db", session.database);
  const session::Subscriber none;
  const session::Subscriber& subscriber =
      session.subscriber != nullptr ? *session.subscriber : none;
  number("sub", subscriber.count(session::TopicKind::kChannel));
  number("psub", subscriber.count(session::TopicKind::kPattern));
  number("ssub", subscriber.count(session::TopicKind::kShard));
  const bool queues = in_multi(session);
  add("multi", queues ? std::to_string(session.transaction->queue_length) : "-1");
  const size_t unsent = session.output.size() + session.slots.held_bytes();
  number("qbuf", session.carry.size() + session.backlog_bytes() + running);
  add("qbuf-free", "0");
  add("argv-mem", "0");
  add("multi-mem", "0");
  add("rbs", "0");
  add("rbp", "0");
  add("obl", "0");
  add("oll", "0");
  number("omem", unsent);
  number("tot-mem", session.carry.size() + session.backlog_bytes() + running + unsent);
  add("events", "r");
  add("cmd", known ? wire::redis_command_table()[session.last_command].name : "NULL");
  add("user", user_name_of(session));
  add("redir", std::to_string(redirect_of(session)));
  add("resp", is_resp3(session) ? "3" : "2");
  if (session.details != nullptr) {
    add("lib-name", session.details->library_name);
    add("lib-ver", session.details->library_version);
  }
  out.push_back('\n');
}

}  // namespace quorate::redis
