#include "proxy/redis/connection/client_info.h"

#include <algorithm>
#include <chrono>
#include <concepts>
#include <initializer_list>
#include <utility>

#include "proxy/redis/common/command.h"
#include "proxy/session/client_memory.h"

namespace quorate::redis {

namespace {

constexpr size_t kFirstNewerCommand = wire::kRedisCommandCount + 1;  // behind kUnknown

std::string_view last_command_of(const Session& session) {
  const size_t number = session.last_command;
  if (number < wire::kRedisCommandCount) return wire::redis_command_table()[number].name;
  const size_t newer = number - kFirstNewerCommand;
  if (newer >= wire::kNewerClientCommandCount) return "NULL";
  return wire::spec_of(static_cast<wire::NewerClientCommand>(newer)).name;
}

size_t watched_keys_of(const Session& session) {
  const session::Transaction* transaction = session.transaction.get();
  if (transaction == nullptr) return 0;
  return transaction->watching ? transaction->watched_keys : transaction->watched.size();
}

/// Writes the fields of one line.
class InfoLine {
 public:
  explicit InfoLine(std::string& out) : out_(out) {}

  void add(std::string_view name, std::string_view value) {
    if (!std::exchange(is_empty_, false)) out_.push_back(' ');
    out_.append(name).append("=").append(value);
  }
  void add(std::string_view name, std::integral auto value) { add(name, std::to_string(value)); }
  /// Adds fields about parts of a server that the proxy does not have.
  void add_zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) add(name, "0");
  }

 private:
  std::string& out_;
  bool is_empty_ = true;
};

void add_buffers(InfoLine& line, const Session& session, ServerRelease release, size_t running) {
  const size_t unread = session.carry.size() + session.backlog_bytes() + running;
  const size_t unsent = session.output.size() + session.slots.held_bytes();
  line.add("qbuf", unread);
  const session::ClientMemory client_memory = session::memory_of(session);
  line.add_zeros({"qbuf-free", "argv-mem"});
  line.add("multi-mem", client_memory.transaction);
  line.add_zeros({"rbs", "rbp", "obl", "oll"});
  line.add("omem", unsent);
  if (release.redis >= 808) line.add_zeros({"omem-shared", "omem-unshared"});
  // The rest is an estimate, so it counts in whole pages.
  constexpr size_t kPage = 4 * limits::kKiB;
  const size_t rest = running + client_memory.total() - unread - unsent;
  line.add("tot-mem", unread + unsent + rest / kPage * kPage);
}

void add_newer_fields(InfoLine& line, const Session& session, ServerRelease release) {
  const session::ClientDetails& details = details_of(session);
  // The proxy takes CLIENT SETINFO in front of every server.
  if (release.redis >= 702 || !details.library_name.empty() || !details.library_version.empty()) {
    line.add("lib-name", details.library_name);
    line.add("lib-ver", details.library_version);
  }
  if (release.redis >= 800) line.add_zeros({"io-thread"});
  if (release.redis >= 802 || release.is_valkey()) {
    line.add("tot-net-in", session.byte_counts.received());
    line.add("tot-net-out", session.byte_counts.sent());
    line.add("tot-cmds", session.slots.head());
  }
  if (release.redis >= 808) {
    line.add_zeros({"read-events", "avg-pipeline-len-sum", "avg-pipeline-len-cnt"});
  }
}

}  // namespace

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
  if (session.local_address().starts_with("unix:")) flags.push_back('U');
  if (details_of(session).no_evict) flags.push_back('e');
  if ((session.database & link::kNoTouch) != 0) flags.push_back('T');
  if ((session.database & link::kImportSource) != 0) flags.push_back('I');
  return flags.empty() ? "N" : flags;
}

std::string_view capabilities_of(const Session& session) {
  return details_of(session).follows_redirects ? "r" : "";
}

std::optional<std::string> name_error(std::string_view subject, std::string_view name) {
  std::string error = "ERR ";
  if (!std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; })) {
    return error.append(subject).append(" cannot contain spaces, newlines or special characters.");
  }
  if (name.size() <= limits::kClientNameBytes) return std::nullopt;
  return error.append(subject).append(" cannot be longer than " +
                                      std::to_string(limits::kClientNameBytes) + " bytes.");
}

const session::ClientDetails& details_of(const Session& session) {
  static const session::ClientDetails defaults;
  return session.details != nullptr ? *session.details : defaults;
}

int64_t whole_seconds(base::Duration duration) {
  return std::chrono::duration_cast<std::chrono::seconds>(duration).count();
}

void note_command(Session& session, wire::NewerClientCommand command) {
  session.last_command = static_cast<uint16_t>(kFirstNewerCommand + static_cast<size_t>(command));
}

int64_t redirect_of(const Session& session) {
  if (session.tracking == nullptr) return -1;
  return static_cast<int64_t>(session.tracking->options.redirect);
}

void append_client_info(const Session& session, ServerRelease release, size_t running,
                        base::Instant now, std::string& out) {
  InfoLine line(out);
  line.add("id", session.client_id);
  line.add("addr", session.peer.text(session.local_address()));
  line.add("laddr", session.local_address());
  line.add("fd", -1);
  line.add("name", details_of(session).name);
  line.add("age", whole_seconds(now - session.created));
  line.add("idle", whole_seconds(now - session.last_input));
  line.add("flags", client_flags_of(session));
  if (release.is_valkey()) line.add("capa", capabilities_of(session));
  line.add("db", link::database_of(session.database));
  const session::Subscriber none;
  const session::Subscriber& subscriber =
      session.subscriber != nullptr ? *session.subscriber : none;
  line.add("sub", subscriber.count(session::TopicKind::kChannel));
  line.add("psub", subscriber.count(session::TopicKind::kPattern));
  line.add("ssub", subscriber.count(session::TopicKind::kShard));
  line.add("multi", in_multi(session) ? std::to_string(session.transaction->queue_length) : "-1");
  if (release.redis >= 704 || release.is_valkey()) line.add("watch", watched_keys_of(session));
  add_buffers(line, session, release, running);
  line.add("events", "r");
  line.add("cmd", last_command_of(session));
  line.add("user", details_of(session).user);
  line.add("redir", redirect_of(session));
  line.add("resp", is_resp3(session) ? 3 : 2);
  add_newer_fields(line, session, release);
  out.push_back('\n');
}

}  // namespace quorate::redis
