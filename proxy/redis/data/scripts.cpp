#include "proxy/redis/data/scripts.h"

#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/common/script_probes.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr size_t kMaxNotedScripts = 16384;
/// A script has a note for each backend.
constexpr size_t kMaxNotes = 1 << 19;
constexpr std::string_view kNoScriptReply = "-NOSCRIPT No matching script. Please use EVAL.\r\n";
/// The Pending::opcode of the question SCRIPT EXISTS.
constexpr uint16_t kAsksExistence = 1;

// A note is the state of one script on one backend. An even note means "loaded", and expires when
// the backend may have restarted. An odd note means "not in the script cache", and expires when the
// cache gets another script.
uint64_t loaded_note(const link::Backend& backend) {
  const uint64_t closer = backend.counters.connections_lost + backend.counters.connect_failures;
  return 2 + 2 * ((uint64_t{backend.reuses()} << 40) + closer);
}

uint64_t unknown_note(const relay::ScriptCache& scripts) { return 1 + 2 * scripts.puts(); }

}  // namespace

DispatchResult Scripts::run(const Command& command, link::Backend& backend) {
  update_cache(command);
  if (const Stop stop = prepare(command, backend)) return *stop;
  // PING needs an open side link, because a busy server accepts no connection.
  if (relay_.pools[command.session.pool].plan->nodes.size() == 1) {
    relay_.links.keep_side_ready(command.session, backend);
  }
  const DispatchResult progress = forwarder_.send(command, backend);
  if (progress.is_done()) undeclared_keys_.count(command);
  return progress;
}

Stop Scripts::prepare(const Command& command, link::Backend& backend) {
  Session& session = command.session;
  if (!is_evalsha(command.spec.id) || command.arguments[1].size() != relay::kScriptNameSize) {
    return std::nullopt;
  }
  if (failed_.has(session)) return replies_.refuse_unavailable(session, backend);
  drop_stale_notes();
  std::string name = base::lower(command.arguments[1]);
  uint64_t& note = note_of(backend, name);
  const uint64_t unknown = unknown_note(relay_.facts.scripts);
  if (note == loaded_note(backend) || note == unknown) return std::nullopt;
  const auto body = relay_.facts.scripts.find(session.listener_pool, name);
  if (body == nullptr) {  // the backend has the script, or replies -NOSCRIPT
    note = unknown;
    return std::nullopt;
  }
  if (session.slots.in_flight() != 0) {  // the load must not overtake a SCRIPT FLUSH
    return Wait::kAnswered;
  }
  if (relay_.links.waits_for_user(session, backend, link::Flavor::kResp2)) return Wait::kBackend;
  link::Link* link = relay_.links.for_question(session, backend);
  if (link == nullptr) return std::nullopt;  // sending the command will report the failure
  if (relay_.links.waits_for(session, *link)) return Wait::kBackend;
  const std::string question = wire::encode_command({"SCRIPT", "LOAD", *body});
  loading_[session] = std::move(name);
  const relay::SyncScope checked(relay_.sync_markers, *link, true);
  ask(session, *link, question, link->redis.database);
  return Wait::kQuestion;
}

void Scripts::load_queued(Session& session) {
  for (const std::string& name : std::exchange(session.transaction->scripts, {})) {
    const auto body = relay_.facts.scripts.find(session.listener_pool, name);
    if (body != nullptr) load_script_quietly(relay_, session, *session.pin, *body);
  }
}

bool Scripts::retry(Session& session, link::Link& link, const link::Pending& pending,
                    std::string_view reply) {
  if (reply != kNoScriptReply) return false;
  if (link.front_begin() >= pending.end || pending.is_upload) return false;
  std::string bytes;
  relay_.requests.copy_front(link, pending, bytes);
  wire::Request request;
  const auto status = wire::frame_request(bytes.data(), bytes.data() + bytes.size(), {}, request);
  if (status != wire::RequestStatus::kComplete || request.arguments.size() < 2) return false;
  if (request.arguments[1].size() != relay::kScriptNameSize) return false;
  const std::string name = base::lower(request.arguments[1]);
  const auto note = std::exchange(note_of(relay_.backends[link.backend()], name), 0);
  // A request that another server redirected counts as a first attempt here.
  const bool was_loaded = note == loaded_note(relay_.backends[link.backend()]);
  const auto body = relay_.facts.scripts.find(session.listener_pool, name);
  const bool is_alone = session.slots.in_flight() == 1;
  if (body == nullptr || (pending.is_retry && (was_loaded || !link.redis.follows_redirects)) ||
      !is_alone || link.state() != link::LinkState::kReady || !link.has_room()) {
    return false;
  }
  const std::string question = wire::encode_command({"SCRIPT", "EXISTS", name});
  ask(session, link, question, link.redis.database, kAsksExistence);
  missing_[session] = {pending, std::move(bytes), name};
  return true;
}

void Scripts::on_existence(Session& session, link::Link* link, bool is_missing) {
  std::optional<Missing> missing = missing_.take(session);
  if (!missing) return;
  const auto body = relay_.facts.scripts.find(session.listener_pool, missing->name);
  if (!is_missing || body == nullptr || session.slots.in_flight() != 1 || !link->takes_requests()) {
    return relay_.output.answer(session, missing->pending.slot, kNoScriptReply);
  }
  // The keys may have migrated since the command was routed. A retry loads the script, too.
  if (link::Backend& backend = relay_.backends.of(*link);
      backend.is_paused() || relay_.backends.migration_of(backend).fence != 0) {
    return relay_.held.hold_unexecuted(backend, missing->pending, missing->request, false);
  }
  load_script_quietly(relay_, session, *link, *body);
  relay_.requests.select_database(*link, missing->pending.detail);
  relay_.requests.before_command(*link, missing->pending.is_write);
  if (wire::Request framed; frame_again(missing->request, framed)) {
    probe_before_script(relay_, *link, *wire::find_command(framed.name()), framed.arguments);
  }
  gate_.note_next(session, *link, missing->request);
  relay_.requests.forward_again(*link, missing->pending, missing->request);
  note_of(relay_.backends.of(*link), missing->name) = loaded_note(relay_.backends.of(*link));
}

void Scripts::pass_to_replicas(const Command& command) {
  for (const relay::ShardPlan& shard : relay_.pools[command.session.pool].plan->shards) {
    for (const cluster::BackendId replica : shard.replicas) {
      link::Link* link = relay_.links.for_question(command.session, relay_.backends[replica]);
      if (link == nullptr || !link->takes_commands()) continue;
      const relay::SyncScope checked(relay_.sync_markers, *link, !command.form().is_known);
      ask_in_background(*link, command.raw);
    }
  }
}

std::string_view Scripts::cached_guard(const Session& session) {
  constexpr size_t kMaxGuards = 1024;  // each reload creates new user objects
  GuardKey key{session.user, {.is_confined = session.is_quorum()}};
  if (session.uses_other_pool()) {
    for (const relay::PrefixPlan& rule : relay_.pools[session.listener_pool].plan->prefixes) {
      key.second.route.push_back({rule.prefix, rule.target_pool == session.pool});
    }
  }
  if (const auto found = guards_.find(key); found != guards_.end()) return found->second;
  if (guards_.size() >= kMaxGuards) guards_.clear();
  return guards_[key] = script_guard(session.user.get(), key.second);
}

void Scripts::update_cache(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  switch (command.spec.id) {
    case RedisCommand::kEval:
    case RedisCommand::kEvalRo:
      // A script with a guard has the name of its original, which is in the cache.
      if (has_valid_key_count(arguments) && !claims_name(command))
        add_to_cache(session, arguments[1]);
      return;
    case RedisCommand::kScriptLoad: return add_to_cache(session, arguments[2]);
    case RedisCommand::kFunctionLoad: return gate_.note_library(arguments.back());
    case RedisCommand::kScriptFlush:
      if (is_valid_flush(arguments)) relay_.facts.scripts.flush(session.listener_pool);
      return;
    default: return;
  }
}

void Scripts::add_to_cache(const Session& session, std::string_view body) {
  if (!guard_of(session).empty()) return;  // GuardedScripts has cached the original
  drop_stale_notes();
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, body) ^ session.listener_pool;
  if (seen_scripts_.insert(hash).second) relay_.facts.scripts.put(session.listener_pool, body);
}

void Scripts::mark_cached(const Command& command, Join& join) {
  const Arguments arguments = command.arguments;
  for (size_t i = 2; i < arguments.size(); ++i) {
    const bool known = arguments[i].size() == relay::kScriptNameSize &&
                       relay_.facts.scripts.find(command.session.listener_pool,
                                                 base::lower(arguments[i])) != nullptr;
    join.memory.order.push_back(known ? 1 : 0);
  }
}

DispatchResult Scripts::exists_in_cache(const Command& command) {
  const auto names = command.arguments.subspan(2);
  text_.clear();
  wire::append_array(text_, names.size());
  for (const std::string_view name : names) {
    const bool known =
        relay_.facts.scripts.find(command.session.listener_pool, base::lower(name)) != nullptr;
    wire::append_integer(text_, known ? 1 : 0);
  }
  return replies_.send(command.session, text_);
}

bool Scripts::has_valid_key_count(Arguments arguments) {
  const auto keys = base::parse_integer<int64_t>(arguments[2]);
  return keys && *keys >= 0 && static_cast<size_t>(*keys) + 3 <= arguments.size();
}

bool Scripts::is_valid_flush(std::span<const std::string_view> arguments) {
  if (arguments.size() == 2) return true;
  return arguments.size() == 3 && (base::equal_ignoring_case(arguments[2], "sync") ||
                                   base::equal_ignoring_case(arguments[2], "async"));
}

void Scripts::drop_stale_notes() {
  const uint64_t flushes = relay_.facts.scripts.flushes();
  if (flushes == script_flushes_ && seen_scripts_.size() < kMaxNotedScripts &&
      loaded_scripts_.size() < kMaxNotedScripts &&
      loaded_scripts_.size() * relay_.backends.size() < kMaxNotes) [[likely]]
    return;
  script_flushes_ = flushes;
  seen_scripts_.clear();
  loaded_scripts_.clear();
}

uint64_t& Scripts::note_of(const link::Backend& backend, const std::string& name) {
  auto& notes = loaded_scripts_[name];
  if (notes.size() <= backend.number()) notes.resize(backend.number() + 1, 0);
  return notes[backend.number()];
}

void Scripts::on_answer(Session* session, link::Link& link, const link::Pending& question,
                        std::string_view answer) {
  if (session == nullptr) return;
  if (question.opcode == kAsksExistence) {
    return on_existence(*session, &link, answer == "*1\r\n:0\r\n");
  }
  end_load(*session, relay_.backends.of(link));
}

void Scripts::end_load(const Session& session, const link::Backend& backend) {
  if (const auto name = loading_.take(session)) note_of(backend, *name) = loaded_note(backend);
}

void Scripts::on_no_answer(Session& session, link::Backend& backend,
                           const link::Pending& question) {
  if (question.opcode == kAsksExistence) return on_existence(session, nullptr, false);
  failed_.on_lost(session, backend);
}

}  // namespace quorate::redis
