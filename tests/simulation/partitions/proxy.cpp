#include "tests/simulation/partitions/proxy.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/cluster_codec.h"
#include "proxy/peer/silence.h"

namespace quorate::partition_simulation {
namespace {

using namespace std::chrono_literals;

constexpr base::Duration kProbeTimeout = 200ms;
constexpr base::Duration kServerCommandTimeout = 1s;
constexpr base::Duration kTick = 100ms;

raft::MemberId id_of(Node voter) { return raft::MemberId{voter + 1U}; }
Node node_of(raft::MemberId id) { return static_cast<Node>(raft::number(id) - 1); }

/// The log founds the cluster that the servers' model expects in its marks.
raft::Durable first_disk() {
  raft::Configuration voters;
  for (const Node voter : kVoters) {
    voters.voters.push_back(id_of(voter));
    voters.addresses[id_of(voter)] = kNodeNames[voter];
  }
  const raft::Persist command = raft::founding(voters);
  raft::Durable disk{*command.hard_state, nullptr, command.entries};
  for (const cluster::Change& change :
       {cluster::Change(cluster::FoundCluster{shard_simulation::kCluster}),
        cluster::Change(cluster::RaiseVersion{cluster::kNewestClusterVersion})}) {
    const raft::Entry& last = *disk.entries.back();
    disk.entries.push_back(std::make_shared<const raft::Entry>(
        raft::Entry{last.term, last.index + 1, raft::Command{cluster::encode(change)}}));
  }
  return disk;
}

}  // namespace

const cluster::ClusterMap& Network::newest_map() const {
  const auto index = [](const Proxy* proxy) { return proxy->map().index; };
  return (*std::ranges::max_element(proxies, {}, index))->map();
}

Proxy::Proxy(Network& network, Node node) : network_(network), node_(node) {
  Scheduler& scheduler = network.scheduler;
  const group::ProcessInfo self{.name = kNodeNames[node],
                                .address = node == kObserver ? "" : kNodeNames[node],
                                .nonce = {scheduler.draw(), 1},
                                .coordinator = node != kObserver};
  if (node == kObserver) {
    core_.emplace(self, group::Options{}, std::vector<std::string>{"a"}, scheduler.draw(), now());
    after({}, [this] { probe_periodically(); });
  } else {
    group_.emplace(id_of(node), self, group::Options{}, first_disk(), scheduler.draw(), now());
  }
  after(scheduler.between({}, kTick), [this] { assess(); });
}

uint64_t Proxy::now_ms() const { return static_cast<uint64_t>(now().time_since_epoch() / 1ms); }

std::shared_ptr<const group::Connectivity> Proxy::connectivity() const {
  return group_ ? group_->connectivity() : core_->connectivity();
}

// ---- The group.

void Proxy::after(base::Duration delay, Action event) {
  network_.scheduler.after(delay, [this, event = std::move(event)] {
    if (!is_alive()) return;
    event();
    pump();
  });
}

void Proxy::send(Node to, std::function<void(Proxy&)> event) {
  if (network_.faults.drops(node_, to)) return;
  Proxy& receiver = *network_.proxies.at(to);
  base::Instant& arrival = arrivals_[to];
  arrival = std::max(arrival, now() + network_.scheduler.latency());
  receiver.after(arrival - now(), [&receiver, event = std::move(event)] { event(receiver); });
}

void Proxy::request(group::Request request, std::function<void(bool)> done) {
  const group::RequestId id{++last_request_};
  requests_[id] = std::move(done);
  after({}, [this, id, request = std::move(request)] { group_->request(id, request, now()); });
}

void Proxy::pump() {
  group_ ? pump_group() : pump_observer();
  const base::Instant deadline = group_ ? group_->next_deadline() : core_->next_deadline();
  if (deadline >= wake_) return;
  wake_ = deadline;
  after(deadline - now(), [this, deadline] {
    if (wake_ != deadline) return;
    wake_ = base::kNever;
    group_ ? group_->on_time(now()) : core_->on_time(now());
  });
}

void Proxy::pump_group() {
  for (bool more = true; more;) {
    group::Output output = group_->take_output();
    more = output.more;
    if (output.persist) {
      after(1ms, [this, done = output.persist->sequence] { group_->on_persisted(done, now()); });
    }
    for (const group::MemberEnvelope& one : output.to_members) {
      send(node_of(one.to), [from = id_of(node_), bytes = one.bytes](Proxy& to) {
        ASSERT(to.group_->on_message(from, {}, *bytes, to.now()));
      });
    }
    for (const group::ObserverEnvelope& one : output.to_observers) {
      send(kObserver, [one](Proxy& to) {
        if (to.connection_ == number(one.to)) ASSERT(to.core_->on_message(*one.bytes, to.now()));
      });
    }
    if (output.map != nullptr) adopt(output.map);
    for (const group::RequestEnd& end : output.ended) {
      const auto done = std::move(requests_.extract(end.id).mapped());
      if (done) done(std::holds_alternative<group::Done>(end.outcome));
    }
    for (const group::ProbeOrder& command : output.probes) probe(command.backend, command.probe);
    for (const group::Event& event : output.events) {
      network_.scheduler.say("%s: %s", kNodeNames[node_], event.text.c_str());
    }
  }
  if (group_->leader() != id_of(node_)) {
    failover_ = nullptr;
  } else if (failover_ == nullptr) {
    failover_ = std::make_shared<failover::Failover>(
        [this] { return cluster::Nonce{network_.scheduler.draw(), 1}; });
    after({}, [this] { control_shard(); });
  }
}

void Proxy::pump_observer() {
  group::ObserverOutput output = core_->take_output();
  if (output.disconnect) voter_.reset();
  if (output.disconnect || output.connect) ++connection_;
  const group::ConnectionId connection{connection_};
  if (output.connect) {
    voter_ = static_cast<Node>(output.connect->front() - 'a');
    send(*voter_, [connection](Proxy& voter) {
      voter.group_->on_observer_connected(connection, {}, voter.now());
      voter.send(kObserver, [connection, id = id_of(voter.node_)](Proxy& to) {
        if (to.connection_ == number(connection)) to.core_->on_connected(id, {}, to.now());
      });
    });
  }
  for (const group::Bytes& bytes : output.send) {
    send(voter_.value_or(kA), [connection, bytes](Proxy& to) {
      ASSERT(to.group_->on_observer_message(connection, *bytes, to.now()));
    });
  }
  if (output.map != nullptr) adopt(output.map);
}

// ---- Health checks.

void Proxy::probe(cluster::BackendSerial backend, uint64_t command) {
  const bool is_cut = !network_.is_linked(node_, Network::node_of(backend));
  const base::Instant began = now();
  after(is_cut ? kProbeTimeout : network_.scheduler.latency(), [=, this] {
    using End = control::CheckResult::End;
    const Server& server = network_.server(backend);
    control::Outage& outage = outages_[backend];
    End end = End::kAnswered;
    if (is_cut || server.process() == 0) {
      // The first probe on an open connection cannot tell a cut from a busy server.
      const auto symptom = !is_cut                       ? control::Symptom::kRefused
                           : outage.length(now()) == 0ms ? control::Symptom::kSilent
                                                         : control::Symptom::kUnreachable;
      const control::OutageLimits limits{kProbeTimeout * (command != 0 ? 1 : 2), 10s};
      end = outage.on_symptom(symptom, began, now(), limits) ? End::kFailed : End::kUndecided;
    } else {
      outage.on_answer();
    }
    control::EventBatch batch;
    const std::string run_id = end == End::kAnswered ? server.run_id() : "";
    backends_.on_check(number(backend) - 1, {end, "no answer", run_id}, now_ms(), batch);
    if (command == 0) return;
    group_->on_probe({.probe = command,
                      .answered = end == End::kAnswered,
                      .undecided = end == End::kUndecided,
                      .run_id = run_id},
                     now());
    if (end == End::kUndecided) group_->on_traffic(backend, 1, now());
  });
}

/// The observer has traffic, whose failures make its probes come as often as a voter's.
void Proxy::probe_periodically() {
  for (const auto& [serial, backend] : map_->backends) probe(serial, 0);
  after(kProbeTimeout, [this] { probe_periodically(); });
}

// ---- The shard controller.

void Proxy::control_shard() {
  if (failover_ == nullptr) return;
  failover_->set_answering_others(connectivity()->answering_others(*map_, id_of(node_)));
  const failover::Failover::Output output = failover_->step(*map_, now());
  for (const failover::ServerRequest& request : output.requests) run(request);
  for (const failover::ShardProposal& proposal : output.proposals) {
    request(cluster::Change(proposal.change),
            [this, controller = failover_, ticket = proposal.ticket](bool is_done) {
              controller->on_proposal_end(ticket, is_done, now());
              after({}, [this] { control_shard(); });
            });
  }
  if (output.wake == base::kNever || (output.wake >= controller_wake_ && controller_wake_ > now()))
    return;
  controller_wake_ = output.wake;
  after(output.wake - now(), [this] { control_shard(); });
}

void Proxy::run(const failover::ServerRequest& request) {
  const bool is_cut = !network_.is_linked(node_, Network::node_of(request.backend));
  const base::Duration delay = is_cut ? kServerCommandTimeout : network_.scheduler.latency();
  after(delay, [=, this, controller = failover_] {
    using failover::CommandEnd;
    Server& server = network_.server(request.backend);
    const auto* poll = std::get_if<failover::Poll>(&request.what);
    const auto* command = std::get_if<failover::ServerCommand>(&request.what);
    if (controller != failover_) return;
    if (is_cut || server.process() == 0) {
      const auto miss = is_cut ? failover::Miss::kSilent : failover::Miss::kRefused;
      poll != nullptr ? controller->on_poll_failed(request.ticket, miss, "no answer", now())
                      : controller->on_command_end(request.ticket, CommandEnd::kUnknown, {}, now());
    } else if (poll != nullptr) {
      watched_[request.backend] = server.touches();
      if (poll->publishes) server.publish(shard_simulation::Entry::kNobody, {});
      controller->on_poll_reply(request.ticket, server.poll(*poll), now());
    } else if (watched_[request.backend] != server.touches() && is_conditional(command->action)) {
      controller->on_command_end(request.ticket, CommandEnd::kOvertaken, {}, now());
    } else {
      const auto* follow = std::get_if<failover::ReplicaOf>(&command->action);
      const std::string error =
          server.obey(*command, follow != nullptr ? &network_.server(follow->primary) : nullptr);
      controller->on_command_end(
          request.ticket, error.empty() ? CommandEnd::kDone : CommandEnd::kRefused, error, now());
    }
    control_shard();
  });
}

// ---- Incidents and readiness.

void Proxy::adopt(std::shared_ptr<const cluster::ClusterMap> map) {
  map_ = std::move(map);
  if (map_->pools.empty()) return;
  control::EventBatch batch;
  plan_ = builder_.build(network_.settings, *map_);
  backends_.on_plan(*map_, *plan_, true, now_ms(), batch);
  after({}, [this] { control_shard(); });
}

std::map<std::string, std::string> Proxy::unreached_members() const {
  std::map<std::string, std::string> members;
  for (const Node voter : kVoters) {
    if (network_.is_linked(node_, voter)) {
      if (network_.faults.dies == voter) members[kNodeNames[voter]] = "connection refused";
    } else if (node_ == kObserver && now() - network_.cut_at >= peer::kPingsMissedTime) {
      members[kNodeNames[voter]] = peer::kSilence;
    }
  }
  return members;
}

void Proxy::assess() {
  after(kTick, [this] { assess(); });
  if (plan_ == nullptr) return;
  const auto leader = group_ ? group_->leader() : core_->status(now()).leader;
  const control::WorkerSymptoms workers;
  const control::ErrorRateMonitor failures;
  control::Situation situation{
      .map = *map_,
      .plan = *plan_,
      .backends = backends_,
      .workers = workers,
      .failures = failures,
      .cluster = {.is_alone = false,
                  .has_leader = group_ ? leader.has_value()
                                       : core_->status(now()).behind_since == base::kNever,
                  .self = kNodeNames[node_],
                  .leader = leader ? name_of(*map_, *leader) : "",
                  .unreached = unreached_members(),
                  .connectivity = *connectivity()},
      .now_ms = now_ms()};
  control::EventBatch batch;
  debouncer_.on_findings(control::assess(situation, shares_), false, now_ms(), batch);
  readiness_.on_incidents(incidents(), situation);
  const group::HealthSummary health = control::summary_for_peers(incidents(), *plan_);
  group_ ? group_->set_health(health) : core_->set_health(health);
}

}  // namespace quorate::partition_simulation
