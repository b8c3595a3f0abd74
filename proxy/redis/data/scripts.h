// Scripts: EVAL, EVALSHA and SCRIPT with several backends, or with a restarted backend. The proxy
// caches its clients' scripts (script_cache.h), and loads them where they are missing.
//
//   EVALSHA x   SCRIPT LOAD goes first, unless this worker knows that the backend has x.
//   -NOSCRIPT   A script can return this error, too. So the proxy asks SCRIPT EXISTS. If the script
//               is gone, the proxy loads it and retries, unless a later command of the client may
//               have run already.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "backends/redis/script_guard.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/undeclared_keys.h"

namespace quorate::redis {

class Scripts final : public FailingQuestionReceiver {
 public:
  Scripts(Core& relay, FailedQuestions& failed, OwnReplies& replies, Forwarder& forwarder,
          ScriptGate& gate, WorkloadRecorder& workload)
      : FailingQuestionReceiver(relay, failed),
        replies_(replies),
        forwarder_(forwarder),
        gate_(gate),
        undeclared_keys_(relay, workload) {}

  /// Sends a command that runs a script or a function.
  DispatchResult run(const Command& command, link::Backend& backend);
  /// Returns nothing if the command can be sent now. Otherwise EVALSHA waits until `backend` has
  /// loaded its script, or is refused.
  Stop prepare(const Command& command, link::Backend& backend);
  /// Loads all scripts of the transaction's queued commands on its pinned link, even scripts that
  /// the backend should have. A -NOSCRIPT inside the reply of EXEC cannot be retried.
  void load_queued(Session& session);
  /// Returns true if `reply` is -NOSCRIPT and the EVALSHA waits for a retry.
  bool retry(Session& session, link::Link& link, const link::Pending& pending,
             std::string_view reply);

  /// Returns the guard (backends/redis/script_guard.h) for a script of `session` in session.pool;
  /// empty if it needs none. The view is valid until a call for another user or pool.
  std::string_view guard_of(const Session& session) {
    if (session.user == nullptr && !session.uses_other_pool()) return {};
    return cached_guard(session);
  }
  /// Counts a script that was queued in a transaction, as run() counts the others.
  void count_queued(const Command& command) { undeclared_keys_.count(command); }
  /// Caches the script of EVAL or SCRIPT LOAD, and empties the cache for SCRIPT FLUSH. After
  /// FUNCTION LOAD, the functions of the library count as new.
  void update_cache(const Command& command);
  void add_to_cache(const Session& session, std::string_view body);
  /// Marks the cached scripts in the join of SCRIPT EXISTS, where they count as loaded.
  void mark_cached(const Command& command, Join& join);
  /// Answers SCRIPT EXISTS from the cache alone.
  DispatchResult exists_in_cache(const Command& command);
  /// Returns false if a server refuses this EVAL, and so does not keep its script.
  static bool has_valid_key_count(Arguments arguments);
  /// Returns true if a server accepts these arguments of SCRIPT FLUSH.
  static bool is_valid_flush(std::span<const std::string_view> arguments);

  /// A server that is not primary may restart unnoticed, so its notes must not last.
  void on_primary_changed(link::Backend&, bool) override { loaded_scripts_.clear(); }
  /// Sends SCRIPT LOAD or FLUSH to the replicas too, because a primary replicates neither. A proxy
  /// without the script in its cache can then still call it on a new primary.
  void pass_to_replicas(const Command& command);
  void end_command(const Session& session) { loading_.erase(session); }
  void forget(const Session& session) { missing_.erase(session); }

 private:
  /// An EVALSHA that has got -NOSCRIPT.
  struct Missing {
    link::Pending pending;
    std::string request;
    std::string name;
  };
  using GuardKey = std::pair<std::shared_ptr<const wire::AclUser>, ScriptScope>;

  std::string_view cached_guard(const Session& session);
  /// Sends the script and the request again, or gives the client its -NOSCRIPT.
  void on_existence(Session& session, link::Link* link, bool is_missing);
  /// Drops all notes after a SCRIPT FLUSH in any worker, or when there are too many notes.
  void drop_stale_notes();
  uint64_t& note_of(const link::Backend& backend, const std::string& name);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;
  /// Notes the end of SCRIPT LOAD. If the server has refused the script, EVALSHA gets -NOSCRIPT.
  void end_load(const Session& session, const link::Backend& backend);
  void on_broken_answer(Session& session, link::Backend& backend, const link::Pending&) override {
    end_load(session, backend);
  }

  OwnReplies& replies_;
  Forwarder& forwarder_;
  ScriptGate& gate_;
  UndeclaredKeys undeclared_keys_;
  std::map<GuardKey, std::string> guards_;
  std::unordered_set<uint64_t> seen_scripts_;  // hashes of the scripts that are in the cache
  /// The state of each script on each backend, by script name and backend number.
  std::unordered_map<std::string, std::vector<uint64_t>> loaded_scripts_;
  uint64_t script_flushes_ = 0;
  PerCommand<std::string> loading_;  // the name of the script that is being loaded
  PerCommand<Missing> missing_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
