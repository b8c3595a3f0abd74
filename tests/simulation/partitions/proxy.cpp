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
  const raft::Persist order = raft::founding(voters);
  raft::Durable disk{*order.hard_state, nullptr, order.entries};
  for (const cluster::Change& change :
       {cluster::Change(cluster::FoundCluster{shard_simulation::kCluster}),
        cluster::Change(cluster::RaiseRules{cluster::kNewestRules})}) {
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
  Agenda& agenda = network.agenda;
  const group::Self self{.name = kNodeNames[node],
                         .address = node == kObserver ? "" : kNodeNames[node],
                         .nonce = {agenda.draw(), 1},
                         .coordinator = node != kObserver};
  if (node == kObserver) {
    follower_.emplace(self, group::Options{}, std::vector<std::string>{"a"}, agenda.draw(), now());
    after({}, [this] { probe_periodically(); });
  } else {
    group_.emplace(id_of(node), self, group::Options{}, first_disk(), agenda.draw(), now());
  }
  after(agenda.between({}, kTick), [this] { assess(); });
}

uint64_t Proxy::now_ms() const { return static_cast<uint64_t>(now().time_since_epoch() / 1ms); }

std::shared_ptr<const group::Connectivity> Proxy::connectivity() const {
  return group_ ? group_->connectivity() : follower_->connectivity();
}

// ---- The group.

void Proxy::after(base::Duration delay, Action event) {
  network_.agenda.after(delay, [this, event = std::move(event)] {
    if (!is_alive()) return;
    event();
    pump();
  });
}

void Proxy::send(Node to, std::function<void(Proxy&)> event) {
  if (network_.faults.drops(node_, to)) return;
  Proxy& receiver = *network_.proxies.at(to);
  base::Instant& arrival = arrivals_[to];
  arrival = std::max(arrival, now() + network_.agenda.latency());
  receiver.after(arrival - now(), [&receiver, event = std::move(event)] { event(receiver); });
}

void Proxy::request(group::Request request, std::function<void(bool)> done) {
  const group::RequestId id{++last_request_};
  requests_[id] = std::move(done);
  after({}, [this, id, request = std::move(request)] { group_->request(id, request, now()); });
}

void Proxy::pump() {
  group_ ? pump_group() : pump_follower();
  const base::Instant deadline = group_ ? group_->next_deadline() : follower_->next_deadline();
  if (deadline >= wake_) return;
  wake_ = deadline;
  after(deadline - now(), [this, deadline] {
    if (wake_ != deadline) return;
    wake_ = base::kNever;
    group_ ? group_->on_time(now()) : follower_->on_time(now());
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
        if (to.connection_ == number(one.to))
          ASSERT(to.follower_->on_message(*one.bytes, to.now()));
      });
    }
    if (output.map != nullptr) adopt(output.map);
    for (const group::RequestEnd& end : output.ended) {
      const auto done = std::move(requests_.extract(end.id).mapped());
      if (done) done(std::holds_alternative<group::Done>(end.outcome));
    }
    for (const group::ProbeOrder& order : output.probes) probe(order.backend, order.probe);
    for (const group::Event& event : output.events) {
      network_.agenda.say("%s: %s", kNodeNames[node_], event.text.c_str());
    }
  }
  if (group_->leader() != id_of(node_)) {
    succession_ = nullptr;
  } else if (succession_ == nullptr) {
    succession_ = std::make_shared<failover::Succession>([this] {
      return cluster::Nonce{network_.agenda.draw(), 1};
    });
    after({}, [this] { control_shard(); });
  }
}

void Proxy::pump_follower() {
  group::FollowerOutput output = follower_->take_output();
  if (output.disconnect) voter_.reset();
  if (output.disconnect || output.connect) ++connection_;
  const group::ConnectionId connection{connection_};
  if (output.connect) {
    voter_ = static_cast<Node>(output.connect->front() - 'a');
    send(*voter_, [connection](Proxy& voter) {
      voter.group_->on_observer_connected(connection, {}, voter.now());
      voter.send(kObserver, [connection, id = id_of(voter.node_)](Proxy& to) {
        if (to.connection_ == number(connection)) to.follower_->on_connected(id, {}, to.now());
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

void Proxy::probe(cluster::BackendSerial backend, uint64_t order) {
  const bool is_cut = !network_.is_linked(node_, Network::node_of(backend));
  const base::Instant began = now();
  after(is_cut ? kProbeTimeout : network_.agenda.latency(), [=, this] {
    using End = control::Check::End;
    const Server& server = network_.server(backend);
    control::Outage& outage = outages_[backend];
    End end = End::kAnswered;
    if (is_cut || server.process() == 0) {
      // The first probe on an open connection cannot tell a cut from a busy server.
      const auto symptom = !is_cut                       ? control::Symptom::kRefused
                           : outage.length(now()) == 0ms ? control::Symptom::kSilent
                                                         : control::Symptom::kUnreachable;
      const control::OutageLimits limits{kProbeTimeout * (order != 0 ? 1 : 2), 10s};
      end = outage.on_symptom(symptom, began, now(), limits) ? End::kFailed : End::kUndecided;
    } else {
      outage.on_answer();
    }
    control::News news;
    const std::string run_id = end == End::kAnswered ? server.run_id() : "";
    backends_.on_check(number(backend) - 1, {end, "no answer", run_id}, now_ms(), news);
    if (order == 0) return;
    group_->on_probe({.probe = order,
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
  if (succession_ == nullptr) return;
  succession_->set_answering_others(connectivity()->answering_others(*map_, id_of(node_)));
  const failover::Succession::Output output = succession_->step(*map_, now());
  for (const failover::Errand& errand : output.errands) run(errand);
  for (const failover::ShardProposal& proposal : output.proposals) {
    request(cluster::Change(proposal.change),
            [this, controller = succession_, ticket = proposal.ticket](bool is_done) {
              controller->settled(ticket, is_done, now());
              after({}, [this] { control_shard(); });
            });
  }
  if (output.wake == base::kNever || (output.wake >= controller_wake_ && controller_wake_ > now()))
    return;
  controller_wake_ = output.wake;
  after(output.wake - now(), [this] { control_shard(); });
}

void Proxy::run(const failover::Errand& errand) {
  const bool is_cut = !network_.is_linked(node_, Network::node_of(errand.backend));
  const base::Duration delay = is_cut ? kServerCommandTimeout : network_.agenda.latency();
  after(delay, [=, this, controller = succession_] {
    using failover::OrderEnd;
    Server& server = network_.server(errand.backend);
    const auto* look = std::get_if<failover::Look>(&errand.what);
    const auto* order = std::get_if<failover::Order>(&errand.what);
    if (controller != succession_) return;
    if (is_cut || server.process() == 0) {
      const auto miss = is_cut ? failover::Miss::kSilent : failover::Miss::kRefused;
      look != nullptr ? controller->missed(errand.ticket, miss, "no answer", now())
                      : controller->ordered(errand.ticket, OrderEnd::kUnknown, {}, now());
    } else if (look != nullptr) {
      watched_[errand.backend] = server.touches();
      if (look->publishes) server.publish(shard_simulation::Entry::kNobody, 0);
      controller->saw(errand.ticket, server.look(*look), now());
    } else if (watched_[errand.backend] != server.touches() && is_conditional(order->deed)) {
      controller->ordered(errand.ticket, OrderEnd::kOvertaken, {}, now());
    } else {
      const auto* follow = std::get_if<failover::Follow>(&order->deed);
      const std::string error =
          server.obey(*order, follow != nullptr ? &network_.server(follow->primary) : nullptr);
      controller->ordered(errand.ticket, error.empty() ? OrderEnd::kDone : OrderEnd::kRefused,
                          error, now());
    }
    control_shard();
  });
}

// ---- Incidents and readiness.

void Proxy::adopt(std::shared_ptr<const cluster::ClusterMap> map) {
  map_ = std::move(map);
  if (map_->pools.empty()) return;
  control::News news;
  plan_ = builder_.build(network_.settings, *map_);
  backends_.on_plan(*map_, *plan_, true, now_ms(), news);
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
  const auto leader = group_ ? group_->leader() : follower_->status(now()).leader;
  const control::WorkerSigns workers;
  const control::FailureWatch failures;
  control::Situation situation{
      .map = *map_,
      .plan = *plan_,
      .backends = backends_,
      .workers = workers,
      .failures = failures,
      .cluster = {.is_alone = false,
                  .in_touch = group_ ? leader.has_value()
                                     : follower_->status(now()).behind_since == base::kNever,
                  .self = kNodeNames[node_],
                  .leader = leader ? name_of(*map_, *leader) : "",
                  .unreached = unreached_members(),
                  .connectivity = *connectivity()},
      .now_ms = now_ms()};
  control::News news;
  ledger_.on_findings(control::assess(situation, shares_), false, now_ms(), news);
  readiness_.on_account(account(), situation);
  const group::HealthSummary health = control::summary_for_peers(account(), *plan_);
  group_ ? group_->set_health(health) : follower_->set_health(health);
}

}  // namespace quorate::partition_simulation
