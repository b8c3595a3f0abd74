// RedisDialect: the Dialect of Redis pools. It frames a client's bytes, sends the most common
// commands itself, and passes every other command and event to the class of its command family.
//
//   bytes --> frame --+--> one key, ordinary session: straight to the backend's main link
//                     +--> Dispatcher (may it run now?) --> filters --> Router --> family
//
// A family calls only the families that its constructor takes. The members below are in that order.
// Only QuorumDriver, BlockingRounds, the filters and TrackedKeys call back, through function
// objects. The folders are:
//
//   common/        Command, the proxy's own replies, questions to backends, and sleeping commands
//   busy/          scripts that keep a server busy: how they are found, refused and killed
//   pushes/        messages that servers send unasked: channels, invalidations, MONITOR
//   data/          commands that backends execute: on one key, split, on all backends, scripts
//   blocking/      BLPOP, WAIT and the other commands that wait
//   migration/     commands that go to another owner after the pause of a migration
//   connection/    commands about the connection or the proxy: AUTH, CLIENT, MULTI, SUBSCRIBE, INFO
//   sentinel/      the commands and the events of emulate_sentinel
//   quorum/        the command families of quorum pools, and the way to coordinators and replicas
//   byzantine/     the commands of a byzantine pool, and the filter that refuses all others
//   prefixes/      commands whose keys a rule puts in other pools
//   drill/         the login and the commands of a drill's canaries
//   codec/         the filter that compresses and encrypts values, and its hook
//   leases/        keys with leases: their filters, and the readers that wait for a fill
//   near_cache/    the replies of hot keys that the worker keeps, and the writes that end them
//   filters/       the steps that a pool's features add to the dispatch
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "backends/wire/resp_request.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/blocking_steps.h"
#include "proxy/redis/blocking/key_checks.h"
#include "proxy/redis/blocking/key_poller.h"
#include "proxy/redis/blocking/key_search.h"
#include "proxy/redis/blocking/unblocker.h"
#include "proxy/redis/blocking/write_marks.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/busy/script_kills.h"
#include "proxy/redis/byzantine/byzantine_gate.h"
#include "proxy/redis/codec/codec_filter.h"
#include "proxy/redis/command_facts.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/failed_questions.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_commands.h"
#include "proxy/redis/connection/client_modes.h"
#include "proxy/redis/connection/client_questions.h"
#include "proxy/redis/connection/cluster_emulation.h"
#include "proxy/redis/connection/connection_commands.h"
#include "proxy/redis/connection/exec_replies.h"
#include "proxy/redis/connection/info_command.h"
#include "proxy/redis/connection/listed_proxies.h"
#include "proxy/redis/connection/local_commands.h"
#include "proxy/redis/connection/pubsub.h"
#include "proxy/redis/connection/quorate_command.h"
#include "proxy/redis/connection/read_transactions.h"
#include "proxy/redis/connection/tracking_commands.h"
#include "proxy/redis/connection/transactions.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/admin_commands.h"
#include "proxy/redis/data/broadcasts.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/keyed_commands.h"
#include "proxy/redis/data/learned_commands.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/data/replica_reads.h"
#include "proxy/redis/data/scans.h"
#include "proxy/redis/data/script_guards.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/data/split_commands.h"
#include "proxy/redis/dispatcher.h"
#include "proxy/redis/filters/command_hooks.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/redis/filters/guarded_scripts.h"
#include "proxy/redis/filters/library_filter.h"
#include "proxy/redis/filters/prefix_router.h"
#include "proxy/redis/filters/reserved_key_filter.h"
#include "proxy/redis/filters/script_key_filter.h"
#include "proxy/redis/filters/shard_guard.h"
#include "proxy/redis/filters/slot_redirects.h"
#include "proxy/redis/joined_replies.h"
#include "proxy/redis/large_commands.h"
#include "proxy/redis/leases/delete_filter.h"
#include "proxy/redis/leases/lease_filter.h"
#include "proxy/redis/leases/lease_waits.h"
#include "proxy/redis/migration/interrupter.h"
#include "proxy/redis/migration/rerouter.h"
#include "proxy/redis/near_cache/near_cache.h"
#include "proxy/redis/near_cache/write_filter.h"
#include "proxy/redis/pushes/invalidation_queue.h"
#include "proxy/redis/pushes/invalidations.h"
#include "proxy/redis/pushes/monitors.h"
#include "proxy/redis/pushes/subscriptions.h"
#include "proxy/redis/quorum/quorum_blocking.h"
#include "proxy/redis/quorum/quorum_data_commands.h"
#include "proxy/redis/quorum/quorum_driver.h"
#include "proxy/redis/quorum/quorum_router.h"
#include "proxy/redis/quorum/quorum_scripts.h"
#include "proxy/redis/quorum/quorum_transactions.h"
#include "proxy/redis/redirects.h"
#include "proxy/redis/router.h"
#include "proxy/redis/sentinel/sentinel_commands.h"
#include "proxy/redis/shard_retries.h"
#include "proxy/redis/slowlog/command_text.h"

namespace quorate::redis {

class RedisDialect final : public relay::Dialect {
 public:
  explicit RedisDialect(Core& relay);

  relay::Consumed step(Session& session, const char* begin, const char* end) override;
  relay::CommandFacts describe(const Session&, uint64_t choice) const override {
    return facts_of_command(request_.arguments, choice);
  }
  relay::CommandText text_of(std::string_view start) const override {
    return text_of_command(start);
  }
  link::CommandClass guess_class(const Session& session, uint32_t slot) const override {
    return guess_command_class(session, slot);
  }
  LargePart feed_large(Session& session, const char* begin, const char* end) override;
  DispatchResult step_held(Session& session) override;
  void next_step(Session& session) override;

  void refuse_held(Session& session, link::ClientLimit limit) override;
  void abort_transaction(Session& session, link::ClientLimit limit) override {
    drop_queued_commands(relay_, session, limit);
  }
  std::string_view closing_error(link::ClientLimit limit) const override;

  void begin(Session& session) override { users_.begin(session); }
  bool renew_user(Session& session) override { return users_.renew(session); }
  void forget(Session& session) override;

  bool repeat(Session& session, link::Link& link, const link::Pending& pending,
              std::string_view reply) override;
  std::string_view reply_of_pop(const Session& session, std::string_view piece) override {
    return pops_.reply_of(session, piece);
  }
  void append_end(std::string& out, const link::Backend& backend, const link::Pending&,
                  RequestEnd end) override {
    append_no_reply(out, backend, end);
  }
  void render_join(const Session& session, const Join& join, base::ByteChain& out) override {
    joined_.render(session, join, out);
  }

  link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) override;
  link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) override;
  OrWait<Pick> pick_tracked(Session& session, link::Backend& backend, link::Link*& link) override;
  void on_pin_lost(Session& session) override { Transactions::on_pin_lost(session); }

  void stop_waiting(Session& session) override { unblocker_.stop_waiting(session); }
  void unblock_for_shutdown(Session& session) override { unblocker_.unblock_for_shutdown(session); }
  void interrupt(Session& session) override { interrupter_.interrupt(session); }

  bool redirect(link::Link& link, const link::ReplyPiece& error) override {
    if (link.redis.is_interrupted && interrupter_.on_error(link, error)) return true;
    if (relay_.primaries.is_in_shard(relay_.backends.of(link)))
      return retries_.on_error(link, error);
    return link.redis.follows_redirects && redirects_.follow(link, error);
  }
  void prepare_retry(Session& session, link::Link& link, link::Pending& pending,
                     std::string_view request, bool asking) override {
    if (!relay_.backends.pool_of(link).plan->follows_servers) {
      retries_.prepare(session, link, pending, request);
    } else {
      redirects_.prepare(link, pending, request, asking);
    }
    script_gate_.note_next(session, link, request);
  }
  relay::SendDecision admit_retry(const Session& session, const PoolPlan& pool,
                                  std::string_view request) override {
    return script_gate_.admit(session, pool, request);
  }
  bool is_dangerous(const PoolPlan& pool, std::string_view request) override {
    return script_gate_.is_dangerous(pool, request);
  }
  std::string_view substitute_reply(const Session& session,
                                    const link::Pending& pending) const override {
    return Transactions::substitute_reply(session, pending);
  }
  void on_untracked(Session& session, uint32_t slot, std::string_view request) override {
    invalidations_.on_untracked(session, slot, request);
  }
  relay::NewRoute route_again(Session& session, const link::Pending& pending,
                              std::string_view request, link::Backend& former,
                              bool is_outdated) override {
    return rerouter_.route(session, pending, request, former, is_outdated);
  }
  std::optional<std::string> first_key_of(std::string_view request) const override;
  bool has_only_async_keys(const relay::PoolPlan& plan, std::string_view request) override;
  base::Instant blocking_deadline(std::string_view request) const override {
    return blocking_.deadline_of(request);
  }

  // The parts that take messages from other workers and proxies.
  QuorumDriver& quorum_driver() { return quorum_driver_; }
  InvalidationQueue& invalidation_queue() { return invalidation_queue_; }
  ClientQuestions& client_questions() { return client_questions_; }

 private:
  /// Dispatches request_. Most commands have one key at a fixed position and an ordinary session:
  /// this function is their whole path.
  DispatchResult dispatch(Session& session, std::string_view raw);
  /// Returns false unless request_ has one key and a known form, and its main link takes it now.
  bool forward_at_once(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  /// Returns false if the command needs the Dispatcher. This is the fast path of a pool whose only
  /// key policy is the near cache.
  bool dispatch_with_near_cache(Session& session, const wire::CommandLookup& lookup,
                                std::string_view raw);
  DispatchResult dispatch_slow_path(Session& session, const wire::CommandLookup& lookup,
                                    std::string_view raw);
  DispatchResult begin_large(Session& session, const char* begin, const char* end);
  /// Encodes an inline command as an array and dispatches that, so that the families see only
  /// arrays.
  DispatchResult dispatch_inline(Session& session);
  /// Drops the answers that the session's command has waited for, so that the next command does not
  /// use them.
  void drop_answers(const Session& session);
  void refuse_framing(Session& session, std::string_view error);

  Core& relay_;
  wire::Request request_;    // the command that is being dispatched
  wire::Request forwarded_;  // a request that is read again from its link
  std::string encoded_;      // an inline command as an array
  std::string text_;         // scratch buffer

  UrgentRequests urgent_{relay_};
  ScriptCalls script_calls_{relay_.facts.ended_scripts};
  ScriptWatch script_watch_{relay_, script_calls_, urgent_};
  ScriptGate script_gate_{relay_, script_calls_, script_watch_};
  ScriptKills script_kills_{relay_, urgent_};

  InvalidationQueue invalidation_queue_{relay_};
  TrackedKeys tracked_keys_;
  ReplicaBroadcasts replica_broadcasts_{relay_, invalidation_queue_};

  // Events reach these receivers in this order.
  KeyWaiters key_waiters_{relay_};
  QuorumDriver quorum_driver_;
  Topics topics_;
  Feeds feeds_{relay_, topics_};
  Subscriptions subscriptions_{relay_, topics_, feeds_};
  Invalidations invalidations_{relay_, invalidation_queue_, tracked_keys_, replica_broadcasts_};
  Monitors monitors_{relay_};

  // Shared by the families.
  BlockingRounds rounds_;
  ScriptGuards guards_{relay_};
  FailedQuestions failed_;
  OwnReplies replies_{relay_, failed_};
  PoolServer server_{relay_, failed_};
  Databases databases_{relay_, invalidations_, failed_, replies_};
  Forwarder forwarder_{relay_, replies_, databases_, script_gate_};
  Users users_{relay_, subscriptions_, replies_};

  // Scripts and data commands.
  Scripts scripts_{relay_, guards_, failed_, replies_, forwarder_, script_gate_};
  ScriptKeyFilter script_key_filter_{relay_, guards_, script_calls_, replies_, scripts_};
  PausedWrites paused_writes_{relay_, failed_};
  LearnedCommands learned_{relay_, replies_};
  KeyedCommands keyed_{relay_, failed_, replies_, forwarder_, scripts_};
  ReplicaReads replica_reads_{relay_, replies_, forwarder_};
  SplitCommands split_{relay_, invalidations_, databases_, forwarder_};
  Broadcasts broadcasts_{relay_, replies_, databases_, scripts_};
  AdminCommands admin_{relay_, replies_, forwarder_, broadcasts_};
  Scans scans_{relay_, replies_, databases_, forwarder_};

  // Connections, blocking and transactions.
  InfoCommand info_{relay_, replies_, server_};
  PubSub pubsub_{relay_, feeds_, subscriptions_, replies_, databases_, forwarder_};
  TrackingCommands tracking_{relay_, invalidations_, monitors_, replies_};
  KeyChecks key_checks_{relay_, quorum_driver_.operations()};
  KeySearch key_search_{relay_, key_checks_};
  KeyPoller key_poller_{relay_, key_waiters_, key_checks_};
  WriteMarks marks_{relay_, rounds_};
  BlockingSteps steps_{relay_, key_waiters_, rounds_, key_search_, forwarder_, marks_};
  Unblocker unblocker_{relay_, rounds_};
  ShardPops pops_{relay_, key_waiters_, rounds_, databases_};
  LastStreamIds last_ids_{relay_};
  Blocking blocking_{relay_, invalidations_, rounds_,    replies_, databases_,
                     marks_, steps_,         unblocker_, pops_,    last_ids_};
  Interrupter interrupter_{relay_};
  Rerouter rerouter_{relay_, learned_, script_key_filter_};
  ClientQuestions client_questions_{relay_, tracking_, unblocker_};
  ClientModes modes_{relay_, failed_, replies_, server_};
  ClientCommands client_{relay_, replies_, server_, users_, modes_, tracking_, client_questions_};
  ConnectionCommands connection_{relay_,   subscriptions_, invalidations_, monitors_,
                                 replies_, server_,        users_};
  ClusterEmulation cluster_{relay_, replies_, server_};
  SentinelCommands sentinel_{relay_, replies_, users_, client_questions_};
  ImpairedProxyCloser impaired_proxy_closer_{relay_};
  QuorateCommand quorate_{relay_, replies_};
  LocalCommands local_{relay_, quorum_driver_, replies_, databases_,  forwarder_, users_,
                       info_,  pubsub_,        client_,  connection_, cluster_};
  ExecReplies exec_replies_{relay_, local_};
  ReadTransactions read_transactions_{relay_, invalidations_, databases_};
  Transactions transactions_{relay_,  invalidations_, read_transactions_, replies_,
                             server_, forwarder_,     scripts_,           paused_writes_,
                             local_,  exec_replies_,  script_gate_,       rerouter_};

  // Quorum pools.
  QuorumDataCommands quorum_commands_{relay_, quorum_driver_, replies_};
  QuorumTransactions quorum_transactions_{
      {relay_, quorum_driver_, replies_, paused_writes_, local_, exec_replies_}};
  QuorumScripts quorum_scripts_{
      {relay_, quorum_driver_, replies_, scripts_, quorum_commands_, script_gate_}};
  QuorumBlocking quorum_blocking_{
      {relay_, key_waiters_, quorum_driver_, rounds_, key_search_, replies_}};

  // Rules that name other pools.
  CrossPoolCommands cross_pool_commands_{relay_, quorum_driver_, replies_, databases_};
  CrossPoolListings cross_pool_listings_{relay_, quorum_driver_, replies_, databases_};

  // The filters. A command passes them in the order of the two chains.
  ByzantineGate byzantine_gate_{relay_, replies_};
  DeleteFilter delete_filter_{relay_, replies_};
  WriteFilter write_filter_{relay_};
  ExecHooks exec_hooks_{relay_};
  CodecFilter codec_filter_{relay_, replies_};
  PrefixRouter prefix_router_{relay_,         invalidations_,       replies_,
                              paused_writes_, cross_pool_commands_, cross_pool_listings_};
  GuardedScripts guarded_scripts_{relay_, guards_, replies_, scripts_};
  LibraryFilter library_filter_{relay_};
  ShardGuard shard_guard_{relay_, replies_};
  ReservedKeyFilter reserved_key_filter_{relay_, replies_};
  SlotRedirects slot_redirects_{relay_, replies_};
  NearCache near_cache_{relay_};
  LeaseWaits lease_waits_{relay_, invalidations_};
  LeaseFilter lease_filter_{relay_, replies_, databases_, cross_pool_commands_, lease_waits_};
  FilterChain listener_filters_{
      relay_,
      {&byzantine_gate_, &delete_filter_, &write_filter_, &exec_hooks_, &codec_filter_,
       &prefix_router_, &guarded_scripts_, &script_key_filter_, &library_filter_}};
  FilterChain pool_filters_{
      relay_,
      {&shard_guard_, &reserved_key_filter_, &slot_redirects_, &near_cache_, &lease_filter_}};

  // Entry points for replies and commands.
  Redirects redirects_{relay_, read_transactions_, rounds_, transactions_};
  ShardRetries retries_{relay_};
  JoinedReplies joined_{relay_, scans_, info_, exec_replies_};
  LargeCommands large_{relay_, replies_, databases_, users_, split_, write_filter_};
  Router router_{relay_,    replies_,    forwarder_, scripts_,      keyed_,
                 split_,    broadcasts_, admin_,     scans_,        pubsub_,
                 tracking_, blocking_,   local_,     transactions_, script_kills_};
  QuorumRouter quorum_router_{{relay_, replies_, quorum_commands_, quorum_transactions_,
                               quorum_scripts_, quorum_blocking_, router_}};
  Dispatcher dispatcher_{relay_,  replies_,       databases_,        forwarder_,
                         users_,  paused_writes_, learned_,          replica_reads_,
                         pubsub_, client_,        quorate_,          transactions_,
                         router_, quorum_router_, listener_filters_, pool_filters_};
};

}  // namespace quorate::redis
