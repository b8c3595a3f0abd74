// EVAL, EVALSHA and SCRIPT over several backends, and over one that was restarted: what clients
// showed to the proxy stands on a shelf (script_shelf.h), and is loaded where it is missing.
//
//   EVALSHA x   to a backend that this worker does not know to have x: SCRIPT LOAD first, then it
//   -NOSCRIPT   all the same (somebody flushed it): certainly not executed, so it is loaded and
//               asked again, if no later command of the client may have been executed meanwhile
#include "backends/redis/redirection.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/hash.h"
#include "consensus/cluster/placement.h"
#include "proxy/redis/blocking_words.h"
#include "proxy/redis/redis_dialect.h"

namespace quorate::relay {

using wire::CommandSpec;
using wire::RedisCommand;

namespace {

constexpr size_t kMostNotes = 16384;

bool is_valid_flush(std::span<const std::string_view> arguments) {
  if (arguments.size() == 2) return true;
  return arguments.size() == 3 && (base::equal_ignoring_case(arguments[2], "sync") ||
                                   base::equal_ignoring_case(arguments[2], "async"));
}

bool is_evalsha(const CommandSpec& spec) {
  return spec.id == RedisCommand::kEvalsha || spec.id == RedisCommand::kEvalshaRo;
}

// What is noted of a script and a backend. Even: loaded there, until the backend may have been
// restarted, and so have lost it. Odd: nobody has shown it, until the shelf gets another script.
uint64_t loaded_note(const link::Backend& backend) {
  return 2 + 2 * (backend.counters.connections_lost + backend.counters.connect_failures);
}
uint64_t unknown_note(const ScriptShelf& scripts) { return 1 + 2 * scripts.puts(); }

}  // namespace

// What was noted before a SCRIPT FLUSH, of whichever worker's client, is void.
void RedisDialect::drop_stale_script_notes() {
  const uint64_t flushes = relay_.facts.scripts.flushes();
  if (flushes == script_flushes_ && seen_scripts_.size() < kMostNotes &&
      loaded_scripts_.size() < kMostNotes) [[likely]]
    return;
  script_flushes_ = flushes;
  seen_scripts_.clear();
  loaded_scripts_.clear();
}

void RedisDialect::show_script(const Session& session, std::string_view body) {
  if (!guards_.of(session).empty()) return;  // dispatch_guarded() has shelved it without the guard
  drop_stale_script_notes();
  const uint64_t hash = cluster::hash_of(cluster::HashKind::kXxh3, body) ^ session.pool;
  if (seen_scripts_.insert(hash).second) relay_.facts.scripts.put(session.pool, body);
}

uint64_t& RedisDialect::script_note(const link::Backend& backend, const std::string& name) {
  auto& notes = loaded_scripts_[name];
  if (notes.size() <= backend.number()) notes.resize(backend.number() + 1, 0);
  return notes[backend.number()];
}

/// Before a script command goes to `backend`.
RedisDialect::Prepared RedisDialect::prepare_script(Session& session, const CommandSpec& spec,
                                                    link::Backend& backend) {
  const auto& arguments = request_.arguments;
  if (!is_evalsha(spec) || arguments[1].size() != kScriptNameSize) return Prepared::kReady;
  const auto inquiry = inquiries_.find(session.client_id);
  if (inquiry != inquiries_.end() && !inquiry->second.refusal.empty()) {
    refuse_pick(session, backend);
    return Prepared::kRefused;
  }
  drop_stale_script_notes();
  std::string name = base::lower(arguments[1]);
  uint64_t& note = script_note(backend, name);
  const uint64_t unknown = unknown_note(relay_.facts.scripts);
  if (note == loaded_note(backend) || note == unknown) return Prepared::kReady;
  const auto body = relay_.facts.scripts.find(session.pool, name);
  if (body == nullptr) {  // the backend may know it; if not, it will say so
    note = unknown;
    return Prepared::kReady;
  }
  if (session.slots.in_flight() != 0) {  // a SCRIPT FLUSH, perhaps, which this must not overtake
    session.wait = Wait::kAnswered;
    return Prepared::kWait;
  }
  link::Link* link = relay_.links.for_question(backend);
  if (link == nullptr) return Prepared::kReady;  // which finds out that it is unavailable
  std::string question;
  wire::append_command(question, {"SCRIPT", "LOAD", *body});
  inquiries_[session.client_id].name = std::move(name);
  ask(session, *link, question, link->database(), kScriptLoad);
  session.wait = Wait::kQuestion;
  return Prepared::kWait;
}

void RedisDialect::on_script_loaded(Session& session, link::Backend& backend) {
  const auto inquiry = inquiries_.find(session.client_id);
  if (inquiry == inquiries_.end()) return;
  script_note(backend, inquiry->second.name) = loaded_note(backend);
  inquiries_.erase(inquiry);
}

// A transaction begins on its pinned connection, and will call these. Whatever is noted of them: a
// -NOSCRIPT in the reply of EXEC comes too late to be mended.
void RedisDialect::load_queued_scripts(Session& session) {
  for (const std::string& name : std::exchange(session.transaction->scripts, {})) {
    const auto body = relay_.facts.scripts.find(session.pool, name);
    if (body == nullptr) continue;
    std::string load;
    wire::append_command(load, {"SCRIPT", "LOAD", *body});
    relay_.requests.forward_quietly(session, *session.pin, load, session.database);
  }
}

// FCALL during CLIENT PAUSE WRITE: whether the function may write is known to the backends alone.
// True: it waits for their answer, or for the end of the pause.
bool RedisDialect::waits_as_function(Session& session) {
  const auto inquiry = inquiries_.find(session.client_id);
  const bool is_answered = inquiry != inquiries_.end() && inquiry->second.answered;
  const bool only_reads = is_answered && inquiry->second.only_reads;
  if (is_answered) inquiries_.erase(inquiry);
  if (only_reads) return false;
  if (!is_answered && session.slots.in_flight() != 0) {  // a FUNCTION LOAD, perhaps
    session.wait = Wait::kAnswered;
    return true;
  }
  std::string question;
  wire::append_command(question, {"FUNCTION", "LIST"});
  if (is_answered || !ask_backend(session, question, kFunctionList)) {
    relay_.pauses.hold(session);
  } else {
    inquiries_[session.client_id].name = request_.arguments[1];
  }
  return true;
}

bool RedisDialect::repeat(Session& session, link::Link& link, const link::Pending& pending,
                          std::string_view reply) {
  if (pending.is_blocking) {  // stop_waiting()
    if (reply != kUnblocked) return false;
    session.closing = true;
    relay_.output.answer_slot(session.id, pending.slot, {});
    return true;
  }
  // In other words it is what a script returned, which may have written before.
  if (reply != "-NOSCRIPT No matching script. Please use EVAL.\r\n") return false;
  if (link.front_begin() >= pending.end || pending.is_upload) return false;
  std::string bytes;
  relay_.requests.copy_front(link, pending, bytes);
  wire::Request request;
  const auto status = wire::frame_request(bytes.data(), bytes.data() + bytes.size(), {}, request);
  if (status != wire::RequestStatus::kComplete || request.arguments.size() < 2) return false;
  if (request.arguments[1].size() != kScriptNameSize) return false;
  const std::string name = base::lower(request.arguments[1]);
  const auto note = std::exchange(script_note(relay_.backends[link.backend()], name), 0);
  // What was sent on from another server is as good as new here.
  const bool was_loaded = note == loaded_note(relay_.backends[link.backend()]);
  const auto body = relay_.facts.scripts.find(session.pool, name);
  const bool is_alone = session.slots.in_flight() == 1;
  if (body == nullptr || (pending.is_retry && (was_loaded || !link.follows())) || !is_alone ||
      link.state() != link::LinkState::kReady) {
    return false;
  }
  std::string load;
  wire::append_command(load, {"SCRIPT", "LOAD", *body});
  const auto database = static_cast<uint16_t>(pending.detail);
  relay_.requests.forward_quietly(session, link, load, link.database());
  relay_.requests.select_database(link, database);
  relay_.requests.forward_again(link, pending, bytes);
  script_note(relay_.backends[link.backend()], name) = loaded_note(relay_.backends[link.backend()]);
  return true;
}

bool RedisDialect::may_be_of_script(std::string_view request, std::string_view reply) {
  wire::Request framed;
  if (!frame_again(request, framed) || framed.is_inline) return true;
  const auto lookup = wire::look_up_command(framed.arguments);
  if (lookup.error != wire::CommandError::kNone) return false;
  if (!lookup.spec->categories.has(wire::AclCategory::kScripting)) return false;
  const wire::KeyWalk keys(*lookup.spec, framed.arguments);
  std::optional<uint16_t> slot;
  if (!keys.empty()) slot = cluster::redis_cluster_slot(framed.arguments[keys.front()]);
  return !redis::is_servers_word(reply, slot);
}

// SCRIPT EXISTS: a script of the shelf is as good as loaded.
void RedisDialect::note_known_scripts(Session& session, Join& join) {
  const auto& arguments = request_.arguments;
  for (size_t i = 2; i < arguments.size(); ++i) {
    const bool known =
        arguments[i].size() == kScriptNameSize &&
        relay_.facts.scripts.find(session.pool, base::lower(arguments[i])) != nullptr;
    join.memory.order.push_back(known ? 1 : 0);
  }
}

bool RedisDialect::tell_shelved_scripts(Session& session) {
  const auto names = std::span(request_.arguments).subspan(2);
  text_.clear();
  wire::append_array(text_, names.size());
  for (const std::string_view name : names) {
    const bool known = relay_.facts.scripts.find(session.pool, base::lower(name)) != nullptr;
    wire::append_integer(text_, known ? 1 : 0);
  }
  relay_.output.reply(session, text_);
  return true;
}

/// A script is shown by the command at hand, or all are forgotten.
void RedisDialect::note_script_command(Session& session, const CommandSpec& spec) {
  const auto& arguments = request_.arguments;
  switch (spec.id) {
    case RedisCommand::kEval:
    case RedisCommand::kEvalRo: {
      // With another count of keys the server refuses the command, and keeps no script of it.
      const auto keys = base::parse_integer<int64_t>(arguments[2]);
      const bool is_valid =
          keys && *keys >= 0 && static_cast<size_t>(*keys) + 3 <= arguments.size();
      if (is_valid) show_script(session, arguments[1]);
      return;
    }
    case RedisCommand::kScriptLoad: return show_script(session, arguments[2]);
    case RedisCommand::kScriptFlush:
      if (is_valid_flush(arguments)) relay_.facts.scripts.flush(session.pool);
      return;
    default: return;
  }
}

}  // namespace quorate::relay
