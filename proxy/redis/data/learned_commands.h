// LearnedCommands: asks the backends about a call that the built-in table refuses. A module or a
// newer server may know more names, subcommands and arguments. The call waits for COMMAND INFO.
//
// A call is served if any backend of the pool accepts it. If the backend of its key is older, that
// backend replies with its own error. The backend of the likely key is asked first, and then one
// backend of each other version.
//
// A description is cached until the backend's connections change, because the server may have been
// replaced. A module can be loaded at any time, so the answer "unknown" is never cached.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "backends/wire/command_reply.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class LearnedCommands final : public QuestionReceiver {
 public:
  LearnedCommands(Core& relay, OwnReplies& replies) : QuestionReceiver(relay), replies_(replies) {}

  /// Returns nothing and sets `spec` if a backend accepts the call. Otherwise the command waits, or
  /// is refused. `listed` is the verdict of the built-in table. `spec` is valid during this
  /// dispatch.
  Stop resolve(Session& session, const wire::CommandLookup& listed, Arguments arguments,
               wire::CommandSpec& spec);
  /// Returns the description of a call that was accepted earlier: the built-in one, or a learned
  /// one if the cache still has it.
  std::optional<wire::CommandSpec> recall(Arguments arguments) const;

  void end_command(const Session& session) { inquiries_.erase(session); }
  /// Expires the answers of removed backends, because other backends may get their ids.
  void on_plan() override;

 private:
  using Description = std::shared_ptr<const wire::DynamicCommandSpec>;

  struct Learned {
    cluster::BackendId backend;
    uint64_t connections;  ///< connection_changes() of the backend when it answered
    base::Instant until;
    Description description;
  };
  /// The questions for one command, and their answers.
  struct Inquiry {
    std::string name;
    std::vector<cluster::BackendId> asked;
    std::vector<cluster::BackendId> answered;
    std::vector<Description> descriptions;  ///< the cache may drop them before the command runs
    std::string error;                      ///< a backend's reply instead of an answer
    bool is_retry = false;
  };
  /// The knowledge about one call so far.
  struct Findings {
    wire::CommandLookup best;  ///< an acceptance, or else the most exact refusal
    std::vector<cluster::BackendId> answered;
  };

  Findings find(const Session& session, const wire::CommandLookup& listed, Arguments arguments,
                const std::string& name);
  /// Returns a wait if a further backend is asked. Otherwise refuses the call.
  DispatchResult ask_or_refuse(Session& session, const wire::CommandLookup& listed,
                               Arguments arguments, const std::string& name,
                               const Findings& findings);
  /// Returns true if one of the `answered` backends is `backend`, or has the same version.
  bool is_spoken_for(const link::Backend& backend,
                     const std::vector<cluster::BackendId>& answered) const;
  DispatchResult refuse(Session& session, const wire::CommandLookup& verdict, Arguments arguments);
  void remember(const link::Backend& backend, const std::string& name, Description description);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;

  OwnReplies& replies_;
  std::unordered_map<std::string, std::vector<Learned>> by_name_;
  size_t learned_count_ = 0;  // the entries of by_name_; at most limits::kLearnedCommands
  PerCommand<Inquiry> inquiries_;
};

}  // namespace quorate::redis
