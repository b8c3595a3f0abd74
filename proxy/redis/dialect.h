// RedisDialect: the Dialect of Redis pools. It frames a client's bytes, sends the most common
// commands itself, and passes every other command and event to the class of its command family.
//
//   bytes --> frame --+--> one key, ordinary session: straight to the backend's main link
//                     +--> Dispatcher (may it run now?) --> filters --> Router --> family
//
// A family calls only the families that its constructor takes. The members below, and those of the
// structs in parts/, are in that order. Only QuorumDriver, BlockingRounds, the filters and
// TrackedKeys call back, through function objects. The folders are:
//
//   parts/         the structs that own the families and the filters, and connect them
//   common/        Command, the proxy's own replies, questions to backends, and sleeping commands
//   busy/          scripts that keep a server busy: how they are found, refused and killed
//   pushes/        messages that servers send unasked: channels, invalidations, MONITOR
//   data/          commands that backends execute: on one key, split, on all backends, scripts
//   blocking/      BLPOP, WAIT and the other commands that wait
//   migration/     commands that go to another owner after the pause of a migration
//   links/         keeps the open links to servers alive: heartbeats, and new logins
//   connection/    commands about the connection or the proxy: AUTH, CLIENT, MULTI, SUBSCRIBE, INFO
//   sentinel/      the commands and the events of a Sentinel
//   quorum/        the command families of quorum pools, and the way to coordinators and replicas
//   byzantine/     the commands of a byzantine pool, and the filter that refuses all others
//   prefixes/      commands whose keys a rule puts in other pools
//   drill/         the faulty answers that a drill injects
//   codec/         the filter that compresses and encrypts values, and its hook
//   leases/        keys with leases: their filters, and the readers that wait for a fill
//   near_cache/    the replies of hot keys that the worker keeps, and the writes that end them
//   filters/       the steps that a pool's features add to the dispatch
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "backends/wire/resp_request.h"
#include "proxy/redis/command_facts.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/dispatcher.h"
#include "proxy/redis/joined_replies.h"
#include "proxy/redis/large_commands.h"
#include "proxy/redis/links/heartbeats.h"
#include "proxy/redis/links/reauthenticator.h"
#include "proxy/redis/parts/connection_families.h"
#include "proxy/redis/parts/filters.h"
#include "proxy/redis/quorum/quorum_data_commands.h"
#include "proxy/redis/quorum/quorum_router.h"
#include "proxy/redis/quorum/quorum_scripts.h"
#include "proxy/redis/quorum/quorum_transactions.h"
#include "proxy/redis/redirects.h"
#include "proxy/redis/router.h"
#include "proxy/redis/shard_retries.h"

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

  void begin(Session& session) override { shared_.users.begin(session); }
  bool renew_user(Session& session) override { return shared_.users.renew(session); }
  void forget(Session& session) override;

  bool repeat(Session& session, link::Link& link, const link::Pending& pending,
              std::string_view reply) override;
  std::string_view reply_of_pop(const Session& session, std::string_view piece) override {
    return blocking_.shard_tries.reply_of(session, piece);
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

  void stop_waiting(Session& session) override { blocking_.unblocker.stop_waiting(session); }
  void unblock_for_shutdown(Session& session) override {
    blocking_.unblocker.unblock_for_shutdown(session);
  }
  void interrupt(Session& session) override { blocking_.interrupter.interrupt(session); }

  bool take_back(Session& session) override { return blocking_.interrupter.take_back(session); }
  bool keeps_reply(const Session& session) override {
    return connection_.exec_replies.has(session);
  }
  std::string subscribe_commands(const Session& session) override {
    return (session.monitor != nullptr ? "*1\r\n$7\r\nMONITOR\r\n" : "") +
           (session.is_subscribed() ? shared_.subscriptions.commands_of(session) : "");
  }
  Wait await_messages(Session& session) override {
    const bool has_all =
        shared_.monitors.has_received_all(session) && shared_.feeds.has_received_all(session);
    return has_all ? Wait::kNone : Wait::kQuestion;
  }

  bool redirect(link::Link& link, const link::ReplyPiece& error) override {
    if (link.redis.is_interrupted && blocking_.interrupter.on_error(link, error)) return true;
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
    shared_.script_gate.note_next(session, link, request);
  }
  relay::SendDecision admit_retry(const Session& session, const PoolPlan& pool,
                                  std::string_view request) override {
    return shared_.script_gate.admit(session, pool, request);
  }
  bool is_dangerous(const PoolPlan& pool, std::string_view request) override {
    return shared_.script_gate.is_dangerous(pool, request);
  }
  std::string_view substitute_reply(const Session& session,
                                    const link::Pending& pending) const override {
    return Transactions::substitute_reply(session, pending);
  }
  void on_untracked(Session& session, uint32_t slot, std::string_view request) override {
    shared_.invalidations.on_untracked(session, slot, request);
  }
  relay::NewRoute route_again(Session& session, const link::Pending& pending,
                              std::string_view request, link::Backend& former,
                              bool is_outdated) override {
    return data_.rerouter.route(session, pending, request, former, is_outdated);
  }
  std::optional<std::string> first_key_of(std::string_view request) const override;
  bool has_only_async_keys(const relay::PoolPlan& plan, std::string_view request) override;
  bool needs_copies(const relay::PoolPlan& plan, std::string_view request) override;
  base::Instant blocking_deadline(std::string_view request) const override {
    return blocking_.commands.deadline_of(request);
  }

  // The parts that take messages from other workers and proxies.
  QuorumDriver& quorum_driver() { return shared_.quorum_driver; }
  InvalidationQueue& invalidation_queue() { return shared_.invalidation_queue; }
  ClientQuestions& client_questions() { return connection_.client_questions; }

 private:
  /// Dispatches request_. Most commands have one key at a fixed position and an ordinary session:
  /// this function is their whole path.
  DispatchResult dispatch(Session& session, std::string_view raw);
  /// Returns false unless request_ has one key and a known form, and its main link takes it now.
  bool forward_at_once(Session& session, const wire::CommandSpec& spec, std::string_view raw);
  /// Returns nothing if the command needs the Dispatcher. This is the fast path of a pool whose
  /// only key policy is the near cache.
  Stop dispatch_with_near_cache(Session& session, const wire::CommandLookup& lookup,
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

  SharedParts shared_;
  DataFamilies data_{relay_, shared_};
  BlockingFamilies blocking_{relay_, shared_};
  ConnectionFamilies connection_{relay_, shared_, data_, blocking_};

  // Quorum pools.
  QuorumDataCommands quorum_commands_{relay_, shared_.quorum_driver, shared_.replies};
  QuorumTransactions quorum_transactions_{{relay_, shared_.quorum_driver, shared_.replies,
                                           data_.paused_writes, connection_.local,
                                           connection_.exec_replies}};
  QuorumScripts quorum_scripts_{{relay_, shared_.quorum_driver, shared_.replies, data_.scripts,
                                 quorum_commands_, shared_.script_gate}};

  Filters filters_{relay_, shared_, data_};

  // The proxy's own commands on open links.
  OwnCommands own_commands_{relay_, shared_.feeds, blocking_.interrupter};
  Heartbeats heartbeats_{relay_, shared_.topics, own_commands_};
  Reauthenticator reauthenticator_{relay_, own_commands_};

  // Entry points for replies and commands.
  Redirects redirects_{relay_, connection_.read_transactions, blocking_.rounds,
                       connection_.transactions};
  ShardRetries retries_{relay_};
  JoinedReplies joined_{relay_, data_.scans, connection_.info, connection_.exec_replies};
  LargeCommands large_{{relay_, shared_.replies, shared_.databases, shared_.users, data_.split,
                        filters_.write_filter, shared_.workload}};
  Router router_{{relay_, shared_, data_, blocking_, connection_}};
  QuorumRouter quorum_router_{{relay_, shared_.replies, quorum_commands_, quorum_transactions_,
                               quorum_scripts_, blocking_.commands, router_}};
  Dispatcher dispatcher_{{relay_, shared_, data_, connection_, filters_, router_, quorum_router_}};
};

}  // namespace quorate::redis
