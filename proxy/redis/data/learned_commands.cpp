#include "proxy/redis/data/learned_commands.h"

#include <chrono>
#include <utility>

#include "backends/redis/replicated_command.h"
#include "backends/wire/command_error.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::CommandSpec;

namespace {

/// The time for which an unknown name stays in the cache.
constexpr base::Duration kUnknownFor = std::chrono::seconds(10);

}  // namespace

Stop LearnedCommands::resolve(Session& session, Arguments arguments, const CommandSpec*& spec) {
  const std::string_view pool = relay_.pools[session.pool].plan->name;
  if (session.versioned()) {
    if (const auto refusal = refusal_of_newer(arguments.front(), pool)) {
      return replies_.refuse_and_abort(session, *refusal);
    }
  }
  if (const Stop stop = look_up(session, arguments, spec)) return stop;
  // A server reports the real name of a renamed command. Such a command would bypass the rules for
  // that name, so only plain data commands of clients without rules are served.
  if (wire::find_command(spec->name) != nullptr &&
      (session.user != nullptr || spec->subcommand_count != 0 ||
       spec->flags.has(wire::CommandFlag::kNoscript) ||
       spec->categories.has(wire::AclCategory::kConnection))) {
    return refuse_unknown(session, arguments);
  }
  if (session.versioned()) {
    return replies_.refuse_and_abort(session,
                                     refusal_text(*spec, ReplicationClass::kUnsupported, pool));
  }
  if (spec->subcommand_count != 0 && arguments.size() > 1) {
    spec = wire::find_subcommand(*spec, arguments[1]);
    if (spec == nullptr) {
      abort_transaction(session);
      return replies_.refuse_subcommand(session, arguments);
    }
  }
  if (!spec->accepts_count(arguments.size())) {
    abort_transaction(session);
    return replies_.refuse_arity(session, *spec);
  }
  return std::nullopt;
}

Stop LearnedCommands::look_up(Session& session, Arguments arguments, const CommandSpec*& spec) {
  const std::string_view name = arguments.front();
  // COMMAND INFO knows subcommands by names like "config|get", but no command has such a name.
  // A server can take "config\0x" for CONFIG, which would then pass every check as a new command.
  const bool is_odd = name.find_first_of(std::string_view("|\0", 2)) != std::string_view::npos;
  if (is_odd || name.size() > limits::kLearnedNameBytes) return refuse_unknown(session, arguments);
  std::string folded = base::lower(name);
  const auto found = by_name_.find(folded);
  if (found != by_name_.end()) {
    if (found->second.spec != nullptr) {
      spec = &found->second.spec->spec();
      return std::nullopt;
    }
    if (relay_.turn.now() < found->second.until) return refuse_unknown(session, arguments);
  }
  std::string question;
  wire::append_command(question, {"COMMAND", "INFO", folded});
  if (failed_.has(session) || !ask_any_backend(session, question)) {
    abort_transaction(session);
    return replies_.refuse_unavailable(session,
                                       relay_.backends.any(relay_.pools[session.pool], session));
  }
  questions_[session].name = std::move(folded);
  return Wait::kQuestion;
}

Progress LearnedCommands::refuse_unknown(Session& session, Arguments arguments) {
  abort_transaction(session);
  text_.clear();
  wire::append_unknown_command(text_, arguments);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

void LearnedCommands::on_answer(Session* session, link::Link&, const link::Pending&,
                                std::string_view answer) {
  const Question* asked = session != nullptr ? questions_.find(*session) : nullptr;
  if (asked == nullptr) return;
  // -LOADING, -BUSY and -NOPERM do not prove that the command is unknown. A server without COMMAND
  // INFO replies -ERR.
  if (answer.starts_with('-') && !answer.starts_with("-ERR")) {
    return failed_.on_error(*session, answer);
  }
  if (by_name_.size() >= limits::kLearnedCommands) by_name_.clear();
  auto parsed = wire::parse_command_info(answer);
  by_name_[asked->name] = {
      .spec = parsed.ok() ? std::move(parsed).value() : nullptr,
      .until = relay_.turn.now() + kUnknownFor,
  };
  questions_.erase(*session);
}

void LearnedCommands::on_no_answer(Session& session, link::Backend& backend,
                                   const link::Pending& question) {
  // The question is retried once after a lost connection, but not after a timeout.
  if (!question.is_timed_out && !std::exchange(questions_[session].is_retry, true)) return;
  failed_.on_lost(session, backend);
}

}  // namespace quorate::redis
