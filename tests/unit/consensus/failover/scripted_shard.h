// ScriptedShard: a Failover with one shard of the servers a and b, whose states the test sets. The
// servers carry out commands, but do not replicate. tests/simulation/shards has servers that do.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "consensus/failover/failover.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::failover {

class ScriptedShard {
 public:
  static constexpr cluster::BackendSerial kA{1};
  static constexpr cluster::BackendSerial kB{2};

  /// The shard is new, and both servers are empty.
  ScriptedShard() {
    done(map,
         cluster::DefinePool{
             {.name = "p", .consistency = cluster::Consistency::kAsync, .min_up = 0},
             {{.name = "a", .address = "a:1"}, {.name = "b", .address = "b:1", .shard = "a"}}});
  }

  /// Makes a the primary in view 5. The shard does not know b yet.
  void open() {
    shard() = {.name = "a",
               .view = 5,
               .since = 5,
               .primary = {kA, "a"},
               .replid = "of a",
               .managed = {{.server = {kA, "a"}, .address = "a:1"}}};
    a = {.run_id = "a", .keys = 9, .mark = mark(5), .replid = "of a", .offset = 100};
  }
  /// Also gives b a copy, and lets the shard manage b, but not as a replica.
  void open_with_copy() {
    open();
    shard().managed.push_back({.server = {kB, "b"}, .address = "b:1"});
    b = {.run_id = "b",
         .keys = 9,
         .mark = mark(5),
         .is_replica = true,
         .replid = "of a",
         .offset = 100,
         .settings = {.is_ours = true, .is_locked = true}};
  }
  /// Also makes b a replica that is in sync.
  void open_with_replica() {
    open_with_copy();
    shard().replicas = {{{kB, "b"}, cluster::ReplicaStage::kInSync}};
    b.is_linked = true;
  }
  void lose_primary() {
    misses[kA] = Miss::kRefused;
    map.backends.at(kA).state = cluster::BackendState::kEjected;
    b.is_linked = false;
  }

  /// A new leader has no polls.
  void change_leader() {
    std::destroy_at(&failover_);
    std::construct_at(&failover_, [] { return cluster::Nonce{1, 1}; });
  }

  void pass(base::Duration time) {
    ++map.index;  // the test may have edited the map
    for (const base::Instant end = now_ + time; now_ < end; now_ += std::chrono::milliseconds(10)) {
      const Failover::Output output = failover_.step(map, now_);
      for (const ServerRequest& request : output.requests) answer(request);
      for (const ShardProposal& proposal : output.proposals) {
        done(map, proposal.change);
        failover_.on_proposal_end(proposal.ticket, true, now_);
      }
    }
  }

  cluster::Pool& pool() { return map.pools.begin()->second; }
  cluster::Shard& shard() { return pool().shards.front(); }
  cluster::DataMark mark(uint32_t view) const {
    return {view, 0, origin_of(map, map.backends.at(kA))};
  }
  template <class Action>
  bool has_got(cluster::BackendSerial backend) {
    return std::ranges::any_of(actions_[backend], [](const ServerAction& one) {
      return std::holds_alternative<Action>(one);
    });
  }
  ServerReport report_of(cluster::BackendSerial backend) const {
    return failover_.report_of(map, backend);
  }
  /// Checks that the operator reads `words` about the server.
  void check_report(cluster::BackendSerial backend, std::string_view words) const {
    const std::string text = report_of(backend).join_refusal;
    CHECK_MESSAGE(text.find(words) != std::string::npos, "the report \"", text,
                  "\" lacks: ", words);
  }

  cluster::ClusterMap map{.cluster = {7, 7}, .cluster_version = 3};
  ServerState a{.run_id = "a", .replid = "of a"};
  ServerState b{.run_id = "b", .replid = "of b"};
  std::map<cluster::BackendSerial, Miss> misses;            ///< these servers answer no poll
  std::map<cluster::BackendSerial, ServerAction> refusals;  ///< the kind that each refuses

 private:
  void answer(const ServerRequest& request) {
    const auto* command = std::get_if<ServerCommand>(&request.what);
    ServerState& server = request.backend == kA ? a : b;
    if (misses.contains(request.backend))
      return failover_.on_poll_failed(request.ticket, misses.at(request.backend), "away", now_);
    server.rewrites = server.rewrites.value_or(0);
    if (command == nullptr) return failover_.on_poll_reply(request.ticket, server, now_);
    actions_[request.backend].push_back(command->action);
    const auto refusal = refusals.find(request.backend);
    if (refusal != refusals.end() && refusal->second.index() == command->action.index())
      return failover_.on_command_end(request.ticket, CommandEnd::kRefused, "NOPERM", now_);
    carry_out(*command, server);
    failover_.on_command_end(request.ticket, CommandEnd::kDone, "", now_);
  }

  static void carry_out(const ServerCommand& command, ServerState& server) {
    const ServerAction& action = command.action;
    if (command.claim) server.settings.claim = *command.claim;
    if (const auto* write = std::get_if<WriteView>(&action)) server.mark = write->mark;
    if (const auto* set = std::get_if<SetLimits>(&action)) server.settings.limits = set->limits;
    if (std::holds_alternative<ForgetPassword>(action))
      server.settings.is_ours = server.settings.is_locked = true;
    if (std::holds_alternative<Detach>(action)) server.is_replica = server.is_linked = false;
    if (std::holds_alternative<Release>(action)) {
      server.is_replica = server.is_linked = false;
      server.settings.is_ours = server.settings.is_locked = false;
    }
    if (std::holds_alternative<ReplicaOf>(action)) {
      server.is_replica = server.settings.is_ours = true;
      server.settings.is_locked = false;
    }
  }

  base::Instant now_{std::chrono::hours(1)};
  Failover failover_{[] { return cluster::Nonce{1, 1}; }};
  std::map<cluster::BackendSerial, std::vector<ServerAction>> actions_;
};

}  // namespace quorate::failover
