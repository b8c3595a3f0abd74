// RedisDialect: what the commands of a redis pool mean to the relay: framing, which backend, in how
// many parts, or answered here (redis_local.cpp).
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "backends/redis/replicated_command.h"
#include "backends/wire/command_reply.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/redis_commands.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/route_class.h"
#include "proxy/redis/invalidations.h"
#include "proxy/redis/monitors.h"
#include "proxy/redis/redirects.h"
#include "proxy/redis/replication.h"
#include "proxy/redis/rounds.h"
#include "proxy/redis/script_guards.h"
#include "proxy/redis/subscriptions.h"
#include "proxy/relay/core.h"
#include "proxy/relay/dialect.h"

namespace quorate::relay {

class RedisDialect final : public Dialect, QuestionReceiver {
 public:
  explicit RedisDialect(Core& relay);

  size_t step(Session& session, const char* begin, const char* end) override;
  LargePart feed_large(Session& session, const char* begin, const char* end) override;
  bool step_held(Session& session) override;
  void refuse_held(Session& session) override;
  bool repeat(Session& session, link::Link& link, const link::Pending& pending,
              std::string_view reply) override;
  void append_end(std::string& out, const link::Backend& backend, const link::Pending& pending,
                  RequestEnd end) override;
  void render_join(const Session& session, const Join& join, base::ByteChain& out) override;
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;
  void on_pin_lost(Session& session) override;
  void forget(Session& session) override;
  link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) override;
  link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) override;
  Pick pick_tracked(Session& session, link::Backend& backend, link::Link*& link) override;
  void unblock_for_shutdown(Session& session) override { unblock(session, true); }
  bool redirect(link::Link& link, const link::ReplyPiece& error) override {
    return redirects_.follow(link, error);
  }

  Replication& replication() { return replication_; }
  Invalidations& invalidations() { return invalidations_; }
  /// Takes the answers of all workers to a question from Turn::gatherings.
  void on_gathered(const Gathering& gathering, const std::vector<session::ClientAnswer>& answers);

  /// A step of session.blocked was answered (Relay::forward_round).
  RoundPart on_round(Session& session, const link::Pending& pending, const link::ReplyPiece& piece);
  /// The next step of session.blocked.
  void next_step(Session& session) override;
  /// A pop of session.blocked was answered, in a pool that keeps replicas.
  void on_tried(Session& session, bool got_nothing, std::string_view reply);
  /// Ends the blocking command of a session as CLIENT UNBLOCK does. REQUIRES: Wait::kBlocked.
  void unblock(Session& session, bool with_error);
  /// RequestTraits::opcode of WATCH.
  static constexpr uint16_t kWatching = 1;
  /// The WATCH whose reply is `slot` was answered with an error. True: its transaction, if it is
  /// still that one, watches nothing.
  bool on_watch_refused(Session& session, uint32_t slot);
  /// The client sends no more: as a server does, answers its blocking command if that need not
  /// wait, and closes the session if it must. REQUIRES: Wait::kBlocked.
  void stop_waiting(Session& session) override;

  /// Relay::locate() was answered.
  void on_located(const Session& session, const std::vector<session::ClientAnswer>& answers);

  /// What it kept a connection for is at another node now.
  void on_pin_moved(Session& session);

  /// Of a request that was forwarded: its first key, if it has any.
  std::optional<std::string> first_key_of(std::string_view request) const override;
  /// Until when an answer to a command that may wait, and is asked now, is to come.
  base::Instant blocking_deadline(std::string_view request) const override;
  /// Whether `reply`, which looks like a redirection, may be a script's: it may have written
  /// before.
  static bool may_be_of_script(std::string_view request, std::string_view reply);

  /// A new client: the default user's, as far as no password is asked for.
  void begin(Session& session) override;
  /// The users have changed. False: the session's is gone, or may not hear any more what it has
  /// subscribed to. What it has queued may not be permitted any more: EXEC will refuse it.
  bool renew_user(Session& session) override;

  /// What this worker says to a question that goes to all of them.
  session::ClientAnswer answer(const session::ClientQuestion& question);
  /// CLIENT KILL, and it is among the killed: it is told so first.
  static bool kills_asker(const Session& session, const session::ClientQuestion& question);
  /// The reply to the client that asked, once all have answered.
  void append_gathered(std::string& out, const Session& session,
                       const session::ClientQuestion& question,
                       const std::vector<session::ClientAnswer>& answers);

 private:
  static constexpr std::string_view kCrossSlot =
      "CROSSSLOT Keys in request don't hash to the same backend";
  static constexpr std::string_view kReservedKey =
      "ERR keys that begin with \"~q:\" are the proxy's own in a pool that keeps replicas";
  static constexpr std::string_view kNoScript = "NOSCRIPT No matching script. Please use EVAL.";
  static constexpr std::string_view kSyntaxError = "ERR syntax error";
  static constexpr std::string_view kBadName =
      "ERR Client names cannot contain spaces, newlines or special characters.";
  static bool is_client_name(std::string_view name) {
    return std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; });
  }
  enum Question : uint16_t {
    kCommandInfo,
    kCommandGetkeys,
    kScriptLoad,
    kFunctionList,
    kUnblocking,
    kUnblockingWithError,
    kDatabase,
  };
  enum Step : uint16_t { kQueued, kExecuted, kWaited, kReplicas };  // of session.blocked

  // A name that the built-in table does not have, as the backends told.
  struct Learned {
    std::unique_ptr<const wire::DynamicCommandSpec> spec;  // nullptr: they do not know it either
    base::Instant until{};                                 // then it is asked for again
  };
  // What a waiting session asked, and what it was answered.
  struct Inquiry {
    std::string name;                            // kCommandInfo, kScriptLoad, kFunctionList
    std::vector<std::string> keys;               // kCommandGetkeys
    bool only_reads = false;                     // kFunctionList
    std::string reply;                           // of EXEC
    std::vector<session::Transaction::Own> own;  // what its reply lacks
    std::string refusal;                         // an error instead of an answer
    bool is_lost = false;                        // no server's error: none has answered
    bool is_asked = false;  // Relay::locate(): whatever else wakes the session is no answer
    bool answered = false;
    bool is_repeated = false;  // kCommandInfo: the first asking was lost with its connection
    std::optional<session::ClientPlace> place;  // of a client that Relay::locate() has found
  };

  void refuse_framing(Session& session, std::string_view error);
  bool dispatch(Session& session, std::string_view raw);
  bool dispatch_with_care(Session& session, const wire::CommandLookup& lookup,
                          std::string_view raw);
  bool dispatch_by_circumstances(Session& session, const wire::CommandLookup& lookup,
                                 std::string_view raw);
  bool dispatch_permitted(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool dispatch_inline(Session& session);
  /// What is known of the command at hand, with its options.
  wire::CommandForm form_of(const wire::CommandSpec& spec) const {
    return wire::form_of(spec.id, request_.arguments);
  }
  bool route(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool may_replicate(const Session& session, const wire::CommandSpec& spec) const;
  bool is_held_up(const Session& session, const wire::CommandSpec& spec) const;
  size_t begin_large(Session& session, const char* begin, const char* end);

  // What backends are asked (redis_questions.cpp).
  /// False: no backend can be asked now.
  bool ask_backend(Session& session, std::string_view command, Question question);
  /// What is known about a name that the built-in table does not have.
  struct LearnedName {
    enum class Verdict : uint8_t { kKnown, kUnknown, kAsking, kUnavailable } verdict;
    const wire::CommandSpec* spec = nullptr;
  };
  LearnedName learned(Session& session);
  bool dispatch_unknown(Session& session, std::string_view raw);
  bool refuse_unknown(Session& session);
  bool to_answered_keys_backend(Session& session, const wire::CommandSpec& spec,
                                std::string_view raw);

  // Pools with replicas (redis_replicated.cpp). False: wait.
  bool dispatch_replicated(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool to_the_connection(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool replicate(Session& session, const wire::CommandSpec& spec);
  bool submit_replicated(Session& session);
  bool split_replicated(Session& session, const wire::CommandSpec& spec);
  bool list_replicated(Session& session);
  bool names_reserved_key(const wire::CommandSpec& spec) const;
  // Their transactions and scripts (redis_replicated_script.cpp).
  std::optional<bool> transact_replicated(Session& session, const wire::CommandSpec& spec);
  bool enqueue_replicated(Session& session, const wire::CommandSpec& spec);
  bool exec_replicated(Session& session);
  bool watch_replicated(Session& session, const wire::CommandSpec& spec);
  std::optional<bool> script_replicated(Session& session, const wire::CommandSpec& spec);
  bool eval_replicated(Session& session, const wire::CommandSpec& spec);
  // Their blocking pops (redis_replicated_blocking.cpp).
  bool block_replicated(Session& session, const wire::CommandSpec& spec);
  void try_to_pop(Session& session);
  std::optional<std::string> ask_for_last_id(std::string_view key, const std::string& pool);
  void read_from(Session& session, std::optional<std::string_view> id, std::string_view reply);
  void pause(Session& session);
  static void render_parts(const Session& session, const Join& join, std::string& out);

  bool to_keys_backend(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool run_script(Session& session, const wire::CommandSpec& spec, link::Backend& backend,
                  std::string_view raw);
  link::Backend& first_backend(PoolRuntime& pool);
  static uint8_t shape_of(wire::RedisCommand command);
  bool to_one(Session& session, const wire::CommandSpec& spec, link::Backend& backend,
              std::string_view raw);
  bool send_to(Session& session, const wire::CommandSpec& spec, link::Backend& backend,
               std::string_view raw, uint8_t shape);
  bool send_for(Session& session, const wire::CommandSpec& spec, link::Backend& backend, Use use,
                std::string_view raw, uint8_t shape);
  void forward_config_get(Session& session, link::Link& link, std::string_view raw);
  static bool frame_again(std::string_view request, wire::Request& framed);
  const link::Backend* choose_where_to_kill(const session::Session& session);
  bool to_all(Session& session, const wire::CommandSpec& spec, wire::ReplyJoin how,
              std::string_view raw);
  // The whole keyspace (redis_keyspace.cpp).
  bool scan(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool render_scan(const Join& join, std::string& out);

  bool split(Session& session, const wire::CommandSpec& spec, wire::Route route, uint32_t step,
             std::string_view raw);
  bool send_by_slot(Session& session, const wire::CommandSpec& spec, wire::Route route,
                    uint32_t step, std::string_view name_element);
  Pick pick_for_database(Session& session, link::Backend& backend, Use use, link::Link*& link);

  Pick pick_shared(Session& session, link::Backend& backend, link::Link*& link);

  /// The pick was kUnavailable: says why.
  bool refuse_pick(Session& session, const link::Backend& backend);
  bool refuse(Session& session, std::string_view error);
  bool refuse_arity(Session& session, const wire::CommandSpec& spec);
  /// The subcommand at hand, of `container`, cannot be called like this.
  bool refuse_form(Session& session, std::string_view container);

  // EVAL, EVALSHA, SCRIPT (redis_scripts.cpp).
  enum class Prepared : uint8_t { kReady, kWait, kRefused };
  Prepared prepare_script(Session& session, const wire::CommandSpec& spec, link::Backend& backend);
  void on_script_loaded(Session& session, link::Backend& backend);
  void load_queued_scripts(Session& session);
  void note_script_command(Session& session, const wire::CommandSpec& spec);
  void note_known_scripts(Session& session, Join& join);
  void show_script(const Session& session, std::string_view body);
  void drop_stale_script_notes();
  bool waits_as_function(Session& session);
  uint64_t& script_note(const link::Backend& backend, const std::string& name);
  /// Answers SCRIPT EXISTS from the shelf alone.
  bool tell_shelved_scripts(Session& session);
  // Scripts of restricted users (redis_guarded_scripts.cpp).
  bool needs_guard(const Session& session, const wire::CommandSpec& spec) {
    return spec.categories.has(wire::AclCategory::kScripting) && !guards_.of(session).empty();
  }
  bool dispatch_guarded(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool eval_guarded(Session& session, const wire::CommandSpec& spec, std::string_view script);
  // What is asked of the proxy itself (redis_quorate.cpp).
  bool quorate(Session& session);
  void append_status(const Session& session);
  void append_route(const Session& session, std::string_view key);
  void append_replicas(const PoolPlan& pool, std::string_view key, bool resp3);
  void append_backends(std::span<const BackendPlan* const> backends, bool resp3);

  // MULTI, EXEC, DISCARD, WATCH, UNWATCH (redis_transaction.cpp). False: wait.
  bool transact(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  static bool waits_for_pin(Session& session, const link::Backend& backend);
  bool watch(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool unwatch(Session& session);
  bool exec(Session& session, std::string_view raw);
  void show_as_empty(Session& session, std::string_view exec);
  bool discard(Session& session);
  bool enqueue(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool hold_in_transaction(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  /// A command was refused: the transaction that is open, if one is, comes to nothing.
  void abort_transaction(Session& session, const wire::CommandSpec* refused = nullptr);
  bool refuse_in_transaction(Session& session, std::string_view error);
  void drop_transaction(Session& session);
  bool begin_there(Session& session, link::Backend& backend);
  void say_quietly(Session& session, std::string_view command);
  void end_transaction(Session& session);
  // What of a transaction the proxy answers itself (redis_transaction_own.cpp).
  static bool is_own(const Session& session, const wire::CommandSpec& spec);
  void exec_there(Session& session, std::string_view raw);
  void keep_exec(const Session& session, const Join& join);
  bool tell_exec(Session& session, std::string_view raw);
  void tell_exec(Session& session, std::string_view reply,
                 const std::vector<session::Transaction::Own>& own, std::string_view raw);
  link::Backend* backend_of_keys(Session& session, const wire::CommandSpec& spec, bool& crosses);

  // What needs a connection of its own, or cannot be had through a proxy.
  bool to_own_connection(Session& session, const wire::CommandSpec& spec, std::string_view raw);

  // Blocking commands (redis_blocking.cpp). False: wait.
  bool block(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  link::Backend& any_to_wait_on(const Session& session);
  bool block_on_one(Session& session, const wire::CommandSpec& spec, link::Backend& backend,
                    std::string_view raw);
  bool block_on_several(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool wait_for_replicas(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool refuse_pin(Session& session, const link::Backend& backend, PinResult result);
  bool has_database(Session& session, link::Backend& backend);
  void send_poll(Session& session, const session::BlockedCommand::Run& run);
  void send_slice(Session& session, uint32_t group);
  void ask_to_unblock(Session& session, link::Link& link, bool with_error);
  void send_wait(Session& session);
  static void append_part(const session::BlockedCommand& blocked, const std::vector<uint32_t>& keys,
                          std::string_view timeout, std::string& out);
  void end_waiting(Session& session);

  // What only reads, in a pool that lets replicas answer (redis_replicas.cpp).
  bool reads_only(const Session& session, const wire::CommandSpec& spec) const;
  bool to_replica(Session& session, const wire::CommandSpec& spec, std::string_view raw);

  // CLUSTER, as one node that has every slot (redis_cluster.cpp).
  bool cluster_command(Session& session, const wire::CommandSpec& spec);

  // Publish and subscribe (redis_pubsub.cpp). False: wait.
  bool subscribe(Session& session, session::TopicKind kind);
  bool unsubscribe(Session& session, session::TopicKind kind);
  bool say_farewell(Session& session);
  bool publish(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool pubsub(Session& session, wire::RedisCommand command);
  void append_subscription(const Session& session, std::string_view what,
                           const std::string_view* topic, session::TopicKind kind);
  bool refuse_for_subscriber(Session& session, const wire::CommandSpec& spec);

  // Commands about the connection or the proxy itself (redis_local.cpp). False: wait.
  bool answer_locally(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  std::optional<Use> use_for_ping(const Session& session);
  bool lets_wait(const Session& session, link::Backend& backend) const;
  bool hello(Session& session);
  bool auth(Session& session);
  bool select(Session& session);
  /// MOVE, COPY … DB and SWAPDB where the pool is one database of its servers (db): its clients
  /// have no other one. False: it is none of these.
  bool refuse_database(Session& session, const wire::CommandSpec& spec);
  bool reset(Session& session);
  bool info(Session& session, std::string_view raw);  // redis_info.cpp
  void render_info(const Session& session, const Join& join, std::string& out);
  void append_info(const Session& session, const std::vector<std::string_view>& texts,
                   std::string& out);
  bool switch_flavor(Session& session, link::Flavor flavor);
  // Users (redis_users.cpp).
  bool may_hear_all(const Session& session) const;
  std::shared_ptr<const wire::AclUser> user_named(const Session& session,
                                                  std::string_view name) const;
  bool authenticate(Session& session, std::string_view user, std::string_view password);
  /// The user's password is right.
  bool password_matches(const Session& session, std::string_view user,
                        std::string_view password) const;
  bool may_stream(const Session& session, const wire::CommandSpec& spec) const;
  bool needs_named_user(const Session& session, const wire::CommandSpec& spec) const;
  bool refuse_by_user(Session& session, const wire::CommandSpec& spec);
  static std::string no_permission(const wire::CommandSpec& spec);
  bool acl(Session& session, const wire::CommandSpec& spec);
  bool to_servers(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  bool ok(Session& session);
  std::string_view server_version(const Session& session) const;

  // CLIENT (redis_client.cpp).
  static constexpr int64_t kLongestPauseMs = int64_t{24} * 3600 * 1000;
  bool client(Session& session, wire::RedisCommand command);
  bool client_reply(Session& session);
  bool client_setinfo(Session& session);
  bool client_list(Session& session);
  bool client_kill(Session& session);
  bool client_pause(Session& session);
  bool client_unblock(Session& session);
  bool gather(Session& session, session::ClientQuestion question);
  /// `running`: bytes of the command that asks, if it is the session's.
  void append_client_info(const Session& session, size_t running, std::string& out) const;
  static bool is_resp3(const Session& session) { return session.flavor == link::Flavor::kResp3; }

  // CLIENT TRACKING and its kin, MONITOR (redis_tracking.cpp). False: wait.
  bool client_tracking(Session& session);
  bool track(Session& session, session::TrackingOptions options,
             const std::vector<std::string>& prefixes);
  bool client_caching(Session& session);
  void end_tracked_command(Session& session, const wire::CommandSpec* spec);
  void append_trackinginfo(const Session& session);
  static int64_t redirect_of(const Session& session);
  bool monitor(Session& session, const wire::CommandSpec& spec);
  bool refuse_in_cluster(Session& session, std::string_view what);

  void ask_database(Session& session, link::Link& link, uint16_t database);
  void locate(Session& session, uint64_t client_id);

  Core& relay_;
  // Events reach these four receivers in this order.
  Replication replication_;
  Subscriptions subscriptions_{relay_};
  Invalidations invalidations_{relay_};
  Monitors monitors_{relay_};
  Rounds rounds_;
  Redirects redirects_{relay_, *this};
  wire::Request request_;
  std::string encoded_;                  // an inline command, as an array
  std::string text_;                     // replies of our own
  redis::ReplicatedCommand replicated_;  // at hand

  std::unordered_map<std::string, Learned> learned_;
  std::unordered_map<uint64_t, Inquiry> inquiries_;  // by client id, while it waits

  // Scripts that stand on the shelf already, by hash; and where they are loaded: a note for each
  // backend, by its number.
  std::unordered_set<uint64_t> seen_scripts_;
  std::unordered_map<std::string, std::vector<uint64_t>> loaded_scripts_;
  uint64_t script_flushes_ = 0;
  ScriptGuards guards_;

  // split(): the backend of each key, and the number of each backend's fragment.
  std::vector<uint32_t> owners_;
  std::vector<uint32_t> fragment_of_;  // by backend, or by slot
  struct Part {
    link::Backend* backend;
    link::Link* link;
    uint32_t keys;
    uint32_t group = 0;  // of keys that one command may name
  };
  std::vector<Part> parts_;
};

}  // namespace quorate::relay
