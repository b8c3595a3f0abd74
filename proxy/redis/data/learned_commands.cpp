#include "proxy/redis/data/learned_commands.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/wire/key_walk.h"
#include "backends/wire/learned_call.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::CommandError;
using wire::CommandLookup;
using wire::CommandSpec;

namespace {

/// The time for which a module's command stays in the cache. A running server can replace a module.
constexpr base::Duration kModuleKnownFor = std::chrono::seconds(1);

/// Returns a number that grows whenever another process may have taken the backend's address.
uint64_t connection_changes(const link::Backend& backend) {
  return backend.counters.connects + backend.counters.connections_lost;
}

bool has_backend(const std::vector<cluster::BackendId>& backends, cluster::BackendId backend) {
  return std::ranges::find(backends, backend) != backends.end();
}

/// Returns the position of the argument that is most likely a key, or 0.
size_t likely_key(const CommandLookup& listed, Arguments arguments) {
  if (listed.spec == nullptr) return arguments.size() > 1 ? 1 : 0;
  const wire::KeyWalk keys(*listed.spec, arguments);
  return keys.empty() ? 0 : keys.front();
}

/// Returns true if `spec` is a built-in command that the server has renamed, and that this client
/// must not use. Such a command would bypass the rules for its real name, so only plain data
/// commands of clients without rules are served.
bool is_hidden_by_renaming(const Session& session, const CommandSpec& spec) {
  const CommandSpec* real = wire::find_command(spec.name.substr(0, spec.name.find('|')));
  return real != nullptr && (session.user != nullptr || real->subcommand_count != 0 ||
                             real->flags.has(wire::CommandFlag::kNoscript) ||
                             real->categories.has(wire::AclCategory::kConnection));
}

}  // namespace

Stop LearnedCommands::resolve(Session& session, const CommandLookup& listed, Arguments arguments,
                              CommandSpec& spec) {
  // COMMAND INFO knows subcommands by names like "config|get", but no command has such a name.
  // A server can take "config\0x" for CONFIG, which would then pass every check as a new command.
  const std::string_view word = arguments.front();
  const bool is_odd = word.find_first_of(std::string_view("|\0", 2)) != std::string_view::npos;
  if (is_odd || word.size() > limits::kLearnedNameBytes) return refuse(session, listed, arguments);
  const std::string name = base::lower(word);
  const Findings findings = find(session, listed, arguments, name);
  if (findings.best.error != CommandError::kNone) {
    return ask_or_refuse(session, listed, arguments, name, findings);
  }
  spec = wire::with_listed_name(*findings.best.spec, listed);
  return std::nullopt;
}

std::optional<CommandSpec> LearnedCommands::recall(Arguments arguments) const {
  const CommandLookup listed = wire::look_up_command(arguments);
  if (listed.error == CommandError::kNone) return *listed.spec;
  const auto cached = by_name_.find(base::lower(arguments.front()));
  if (cached == by_name_.end()) return std::nullopt;
  for (const Learned& learned : cached->second) {
    const CommandLookup verdict = wire::judge_call(learned.description->spec(), listed, arguments);
    if (verdict.error == CommandError::kNone) return wire::with_listed_name(*verdict.spec, listed);
  }
  return std::nullopt;
}

LearnedCommands::Findings LearnedCommands::find(const Session& session, const CommandLookup& listed,
                                                Arguments arguments, const std::string& name) {
  Findings findings{.best = listed, .answered = {}};
  const auto accepts = [&](const Description& description) {
    if (listed.spec == nullptr && is_hidden_by_renaming(session, description->spec())) return false;
    const CommandLookup verdict = wire::judge_call(description->spec(), listed, arguments);
    if (verdict.error == CommandError::kNone || findings.best.error != CommandError::kWrongArity) {
      findings.best = verdict;
    }
    return verdict.error == CommandError::kNone;
  };
  if (const Inquiry* inquiry = inquiries_.find(session)) {
    if (std::ranges::any_of(inquiry->descriptions, accepts)) return findings;
    findings.answered = inquiry->answered;
  }
  const auto cached = by_name_.find(name);
  if (cached == by_name_.end()) return findings;
  for (const Learned& learned : cached->second) {
    const link::Backend& backend = relay_.backends[learned.backend];
    const bool is_current =
        learned.connections == connection_changes(backend) && relay_.turn.now() < learned.until;
    if (backend.pool() != session.pool || !is_current) continue;
    if (accepts(learned.description)) break;
    // Only a new answer can refuse a call of a module.
    if (learned.until == base::kNever) findings.answered.push_back(learned.backend);
  }
  return findings;
}

DispatchResult LearnedCommands::ask_or_refuse(Session& session, const CommandLookup& listed,
                                              Arguments arguments, const std::string& name,
                                              const Findings& findings) {
  PoolRuntime& pool = relay_.pools[session.pool];
  Inquiry& inquiry = inquiries_[session];
  const auto asks = [&](link::Backend& backend) {
    if (has_backend(inquiry.asked, backend.number())) return false;
    link::Link* link = relay_.links.for_question(backend);
    if (link == nullptr) return false;
    inquiry.name = name;
    inquiry.asked.push_back(backend.number());
    const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, *link);
    ask(session, *link, wire::encode_command({"COMMAND", "INFO", name}), link->redis.database);
    return true;
  };
  const size_t key = likely_key(listed, arguments);
  link::Backend& first =
      key != 0 ? relay_.backends.for_key(pool, arguments[key]) : relay_.backends.any(pool, session);
  if (!has_backend(findings.answered, first.number()) && asks(first)) return Wait::kQuestion;
  for (const cluster::BackendId node : pool.plan->nodes) {
    link::Backend& other = relay_.backends[node];
    if (!is_spoken_for(other, findings.answered) && asks(other)) return Wait::kQuestion;
  }
  const bool is_certain = is_spoken_for(first, findings.answered) ||
                          (first.server_version.empty() && !findings.answered.empty());
  if (is_certain) return refuse(session, findings.best, arguments);
  abort_transaction(session);
  if (inquiry.error.empty()) return replies_.refuse_unavailable(session, first);
  relay_.output.reply_own_error(session, inquiry.error);
  return kDone;
}

bool LearnedCommands::is_spoken_for(const link::Backend& backend,
                                    const std::vector<cluster::BackendId>& answered) const {
  // A backend that is about to reconnect may have been upgraded since its last handshake.
  const bool may_be_new = backend.available() && backend.counters.connected == 0;
  return std::ranges::any_of(answered, [&](cluster::BackendId one) {
    return one == backend.number() ||
           (!may_be_new && relay_.backends[one].server_version == backend.server_version);
  });
}

DispatchResult LearnedCommands::refuse(Session& session, const CommandLookup& verdict,
                                       Arguments arguments) {
  abort_transaction(session);
  return replies_.refuse_call(session, verdict, arguments);
}

void LearnedCommands::remember(const link::Backend& backend, const std::string& name,
                               Description description) {
  if (learned_count_ >= limits::kLearnedCommands) {
    by_name_.clear();
    learned_count_ = 0;
  }
  std::vector<Learned>& entries = by_name_[name];
  learned_count_ -=
      std::erase_if(entries, [&](const Learned& old) { return old.backend == backend.number(); });
  const bool is_of_module = description->spec().flags.has(wire::CommandFlag::kModule);
  entries.push_back({.backend = backend.number(),
                     .connections = connection_changes(backend),
                     .until = is_of_module ? relay_.turn.now() + kModuleKnownFor : base::kNever,
                     .description = std::move(description)});
  ++learned_count_;
}

void LearnedCommands::on_answer(Session* session, link::Link& link, const link::Pending&,
                                std::string_view answer) {
  Inquiry* inquiry = session != nullptr ? inquiries_.find(*session) : nullptr;
  if (inquiry == nullptr) return;
  // -LOADING and -BUSY say nothing about the command. A server without COMMAND INFO replies -ERR.
  // If COMMAND INFO is denied, the table decides about its own commands.
  const bool is_final =
      answer.starts_with("-ERR") ||
      (answer.starts_with("-NOPERM") && wire::find_command(inquiry->name) != nullptr);
  if (answer.starts_with('-') && !is_final) {
    inquiry->error = answer;
    return;
  }
  inquiry->answered.push_back(link.backend());
  auto parsed = wire::DynamicCommandSpec::parse(answer);
  if (parsed == nullptr) return;
  inquiry->descriptions.emplace_back(std::move(parsed));
  remember(relay_.backends.of(link), inquiry->name, inquiry->descriptions.back());
}

void LearnedCommands::on_no_answer(Session& session, link::Backend& backend,
                                   const link::Pending& question) {
  // One question is repeated after a lost connection, but none after a timeout.
  Inquiry& inquiry = inquiries_[session];
  if (!question.is_timed_out && !std::exchange(inquiry.is_retry, true)) {
    std::erase(inquiry.asked, backend.number());
  }
}

void LearnedCommands::on_plan() {
  for (auto& [name, entries] : by_name_) {
    for (Learned& learned : entries) {
      // The entry stays for recall(): a held request needs its key just when its server goes.
      if (relay_.backends[learned.backend].removed()) learned.until = {};
    }
  }
}

}  // namespace quorate::redis
