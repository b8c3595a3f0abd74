#include "tests/simulation/group/deployment.h"

#include "consensus/group/messages.h"

namespace quorate::group_simulation {
namespace {

constexpr Duration kTimeToSettle = ms(25'000);
constexpr Duration kLookInterval = ms(50);

}  // namespace

Deployment::Deployment(World& world, const Setting& setting)
    : world_(world),
      setting_(setting),
      backends_(world, setting.detection),
      oracle_(world, backends_, setting),
      network_(world, setting.network,
               [this](MemberId from, MemberId to, const std::string& bytes) {
                 deliver(from, to, bytes);
               }),
      lines_(world) {
  lines_.set_delay(setting.network.min_delay, setting.network.max_delay);
  raft::Configuration founders;
  for (uint64_t id = 1; id <= setting.voters; ++id) {
    founders.addresses[MemberId{id}] = "member-" + std::to_string(id);
    founders.voters.push_back(MemberId{id});
  }
  for (const MemberId id : founders.members()) add_voter(id, founders);
  for (uint32_t i = 0; i < setting.observers; ++i) {
    std::optional<uint32_t> ttl_ms = i % 3 == 2 ? 1500 : 0;
    // In a crowd, only a few observers have sessions.
    if (setting.crowd) ttl_ms = i % 20 == 0 ? std::optional<uint32_t>(0) : std::nullopt;
    add_observer("observer-" + std::to_string(i + 1), ttl_ms, !setting.crowd && i % 3 == 0);
  }
}

void Deployment::add_voter(MemberId id, std::optional<raft::Configuration> founds) {
  Voter::Outside outside;
  outside.send = [this](MemberId from, MemberId to, const std::string& bytes) {
    send(from, to, bytes);
  };
  outside.raises = [this](const Voter& leads, cluster::ClusterVersion cluster_version) {
    saw_raise(leads, cluster_version);
  };
  outside.ended = [this](MemberId, const group::RequestEnd& end) {
    asked_at_.erase(number(end.id));
    oracle_.ended(number(end.id), end.outcome);
  };
  outside.died = [this](MemberId at) {
    forget_requests_of("member-" + std::to_string(raft::number(at)));
    // A member that is down for long must block a raise.
    const Duration longest = setting_.releases && below(4) == 0 ? ms(3000) : ms(900);
    const Duration wait = healed_ ? ms(10) : world_.between(ms(1), longest);
    world_.after(wait, [this, at] {
      if (!voters_.at(at)->running()) voters_.at(at)->start();
    });
  };
  outside.published = [this](const std::string& who, const ClusterMap& map) {
    published(who, map);
  };
  highest_voter_ = std::max(highest_voter_, raft::number(id));
  voters_[id] = std::make_unique<Voter>(world_, setting_, oracle_, backends_, lines_,
                                        std::move(outside), id, std::move(founds));
  voters_[id]->install(draw_program());
}

/// A packet begins with the programs at both ends, which stand for the handshake of a connection.
void Deployment::send(MemberId from, MemberId to, const std::string& bytes) {
  const Voter& sender = *voters_.at(from);
  const cluster::Program& receiver = voters_.at(to)->program();
  if (!sender.accepts(to, receiver)) return;
  if (sender.has_missed_change(to, receiver)) {
    // These messages are meant for the program that has ended, and are lost with its connection.
    const group::MemberMessage message = group::decode_member_message(bytes).value();
    if (std::holds_alternative<group::VersionReport>(message) ||
        std::holds_alternative<group::Forward>(message))
      return;
  }
  const auto number_of = [](const cluster::Program& program) {
    return static_cast<char>(std::ranges::find(programs(), program) - programs().begin());
  };
  network_.send(from, to, std::string{number_of(sender.program()), number_of(receiver)} + bytes);
}

void Deployment::deliver(MemberId from, MemberId to, const std::string& packet) {
  const auto program_at = [&](size_t at) { return programs()[static_cast<uint8_t>(packet[at])]; };
  Voter& receiver = *voters_.at(to);
  if (receiver.program() == program_at(1)) receiver.receive(from, program_at(0), packet.substr(2));
}

void Deployment::add_observer(const std::string& name, std::optional<uint32_t> ttl_ms,
                              bool is_coordinator) {
  Observer::Outside outside;
  outside.connect = [this](const std::string& from, const std::string& address, LineEnd end) {
    for (const auto& [id, voter] : voters_) {
      if (voter->address() != address) continue;
      return lines_.open(from, address, std::move(end),
                         voter->line_end(observers_.at(from)->program()), voter->running());
    }
    return lines_.open(from, address, std::move(end), {}, false);
  };
  outside.ended = [this](const std::string&, const group::RequestEnd& end) {
    asked_at_.erase(number(end.id));
    oracle_.ended(number(end.id), end.outcome);
  };
  outside.died = [this](const std::string& at) {
    world_.counted.add(Count::kObserverKills);
    forget_requests_of(at);
    const Duration wait = healed_         ? ms(10)
                          : setting_.calm ? ms(1500)
                                          : world_.between(ms(1), ms(2500));
    world_.after(wait, [this, at] {
      if (!observers_.at(at)->running()) observers_.at(at)->start();
    });
  };
  outside.published = [this](const std::string& who, const ClusterMap& map) {
    published(who, map);
  };
  outside.hello_of = [this](const std::string& address) {
    for (const auto& [id, voter] : voters_) {
      if (voter->address() == address) return std::pair(id, voter->program());
    }
    return std::pair<MemberId, cluster::Program>();
  };
  std::vector<std::string> seeds;
  for (const auto& [id, voter] : voters_) seeds.push_back(voter->address());
  observers_[name] = std::make_unique<Observer>(
      world_, setting_, oracle_, lines_, std::move(outside), name, seeds, ttl_ms, is_coordinator);
  observers_[name]->install(draw_program());
}

Voter* Deployment::leader() {
  Voter* best = nullptr;
  for (const auto& [id, voter] : voters_) {
    if (!voter->leads()) continue;
    if (best == nullptr || voter->group().status().raft.term > best->group().status().raft.term) {
      best = voter.get();
    }
  }
  return best;
}

Voter* Deployment::any_voter() {
  std::vector<Voter*> running;
  for (const auto& [id, voter] : voters_) {
    if (voter->running() && !voter->paused()) running.push_back(voter.get());
  }
  return running.empty() ? nullptr : running[below(running.size())];
}

Observer* Deployment::any_observer() {
  std::vector<Observer*> running;
  for (const auto& [name, observer] : observers_) {
    if (observer->running() && !observer->paused()) running.push_back(observer.get());
  }
  return running.empty() ? nullptr : running[below(running.size())];
}

// ---- A run.

void Deployment::run() {
  for (const auto& [id, voter] : voters_) voter->start();
  for (const auto& [name, observer] : observers_) {
    world_.after(world_.between(us(0), ms(300)), [one = observer.get()] { one->start(); });
  }
  world_.after(ms(100), [this] { found(); });
  if (setting_.crowd) {
    world_.after(ms(3000), [this] { crowd_turn(); });
  } else if (setting_.calm) {
    world_.after(ms(1500), [this] { calm_turn(); });
  } else {
    world_.after(ms(300), [this] { nemesis_turn(); });
    world_.after(ms(300), [this] { ask_turn(); });
  }
  world_.run_until(Instant(setting_.fault_time));
  heal();
  if (setting_.releases) {
    await_able_leader();
    if (below(2) == 0) upgrade_below(cluster::kNewestClusterVersion);
  }
  Instant end = world_.now() + kTimeToSettle;
  while (world_.now() < end && !settled()) {
    upgrade_below(raised_to_);
    world_.run_until(world_.now() + kLookInterval);
  }
  const std::string why = unsettled_because();
  if (!why.empty()) throw Violation{"not settled: " + why};
  oracle_.check_answers();
}

/// Defines the two pools of every deployment: one without replicas and one with replicas.
void Deployment::found() {
  if (founded_) return;
  Voter* leads = leader();
  if (leads == nullptr || leads->paused() || leads->group().map().index == 0) {
    world_.after(ms(50), [this] { found(); });
    return;
  }
  founded_ = true;
  cluster::DefinePool pool;
  pool.spec.name = "cache";
  pool.spec.on_eject = setting_.on_eject;
  pool.spec.min_up = setting_.min_up;
  pool.spec.detection = setting_.detection;
  for (uint32_t i = 0; i < setting_.backends + setting_.spares; ++i) {
    const bool spare = i >= setting_.backends;
    const std::string zone =
        setting_.zones == 0 ? "" : "zone-" + std::to_string(i % setting_.zones);
    pool.backends.push_back({.name = "b" + std::to_string(i),
                             .address = "backend-" + std::to_string(i),
                             .zone = zone,
                             .spare = spare});
  }
  ask(pool);
  if (setting_.crowd) return;
  cluster::DefinePool kept;
  kept.spec.name = "store";
  kept.spec.consistency = cluster::Consistency::kQuorum;
  kept.spec.replicas = 3;
  kept.spec.detection = setting_.detection;
  for (uint32_t i = 0; i < 3; ++i) {
    kept.backends.push_back(
        {.name = "s" + std::to_string(i), .address = "store-" + std::to_string(i)});
  }
  ask(kept);
}

void Deployment::heal() {
  healed_ = true;
  waiting_.reset();
  network_.heal_for_good();
  lines_.heal();
  lines_.set_delay(us(50), ms(2));
  backends_.heal();
  for (const auto& [id, voter] : voters_) {
    voter->wake();
    if (!voter->running()) voter->start();
  }
  for (const auto& [name, observer] : observers_) {
    observer->wake();
    if (!observer->running()) observer->start();
  }
}

std::string Deployment::voter_unsettled(const Voter& voter, const ClusterMap& map) {
  // A voter that was removed, or never joined, receives no changes.
  const auto member = map.members.find(voter.id());
  if (member == map.members.end() || member->second.role != cluster::MemberRole::kVoter) return "";
  if (!voter.running()) return voter.address() + " does not run";
  if (voter.group().map() != map) return voter.address() + " has another map";
  return "";
}

std::string Deployment::sessions_unsettled(const ClusterMap& map) {
  std::set<cluster::Nonce> alive;
  for (const auto& [name, observer] : observers_) alive.insert(observer->nonce());
  for (const auto& [id, voter] : voters_) {
    const auto member = map.members.find(id);
    const bool belongs =
        member != map.members.end() && member->second.role == cluster::MemberRole::kVoter;
    if (belongs && !map.sessions.contains(voter->group().session())) {
      return voter->address() + " has no session";
    }
  }
  for (const auto& [name, observer] : observers_) {
    const bool missing = map.find_session(observer->nonce()) == nullptr;
    if (observer->wants_session() && missing) return name + " has no session";
  }
  for (const auto& [id, session] : map.sessions) {
    if (session.member == MemberId{} && !alive.contains(session.nonce)) {
      return "a dead proxy's session lives: " + session.name;
    }
  }
  return "";
}

std::string Deployment::backends_unsettled(const ClusterMap& map) {
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state != cluster::BackendState::kEjected || backend.by_operator) continue;
    if (backends_.well(backend.spec.address)) return backend.spec.name + " is not used again";
  }
  return "";
}

std::string Deployment::unsettled_because() {
  Voter* leads = leader();
  if (leads == nullptr) return "nobody leads";
  if (oracle_.open_requests() > 0) return "a request has not ended";
  const ClusterMap& map = leads->group().map();
  if (leads->group().configuration().joint()) return "the group is still changing";
  for (const auto& [id, voter] : voters_) {
    const std::string why = voter_unsettled(*voter, map);
    if (!why.empty()) return why;
  }
  for (const auto& [name, observer] : observers_) {
    if (!observer->running()) return name + " does not run";
    const group::ObserverCoreStatus status = observer->core().status(observer->local_now());
    if (!status.connected) return name + " is not connected";
    if (observer->core().map() != map) return name + " has another map";
    if (status.behind_since != base::kNever) return name + " does not know that it is current";
  }
  if (std::string why = version_unsettled(map); !why.empty()) return why;
  const std::string why = sessions_unsettled(map);
  return why.empty() ? backends_unsettled(map) : why;
}

// ---- Measurements.

void Deployment::published(const std::string& who, const ClusterMap& map) {
  if (setting_.calm || setting_.crowd) check_living_observer(who, map);
  if (!waiting_ || !waiting_->missing.contains(who) || !waiting_->holds(map)) return;
  const Duration took = world_.now() - waiting_->since;
  if (!std::exchange(waiting_->first_seen, true)) {
    if (waiting_->first != nullptr) waiting_->first->push_back(took);
    // The spread of a change is measured from its commit.
    if (waiting_->each != nullptr) waiting_->since = world_.now();
  }
  if (waiting_->each != nullptr) waiting_->each->push_back(world_.now() - waiting_->since);
  waiting_->missing.erase(who);
  if (!waiting_->missing.empty()) return;
  if (waiting_->last != nullptr) waiting_->last->push_back(took);
  waiting_.reset();
}

}  // namespace quorate::group_simulation
