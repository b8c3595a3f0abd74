// The nemesis injects random faults into a deployment that is not calm.
#include "tests/simulation/group/deployment.h"

namespace quorate::group_simulation {

void Deployment::nemesis_turn() {
  if (healed_) return;
  std::vector<void (Deployment::*)()> choices;
  const auto add = [&](bool allowed, void (Deployment::*what)()) {
    if (allowed) choices.push_back(what);
  };
  add(setting_.kills, &Deployment::kill_voter);
  add(setting_.observer_kills, &Deployment::kill_observer);
  add(setting_.site_failures && below(4) == 0, &Deployment::fail_site);
  add(setting_.partitions, &Deployment::partition);
  add(setting_.backend_faults && founded_, &Deployment::backend_fault);
  add(setting_.backend_faults && founded_, &Deployment::backend_fault);
  add(setting_.backend_cuts && founded_, &Deployment::cut_backend);
  add(setting_.line_cuts, &Deployment::cut_line);
  add(setting_.membership && founded_, &Deployment::change_members);
  add(setting_.releases, &Deployment::change_release);
  add(setting_.releases, &Deployment::change_release);
  if (setting_.pauses && below(4) == 0) {
    world_.counted.add(Count::kPauses);
    const Duration pause = world_.between(ms(50), ms(1500));
    Process* one = nullptr;
    below(2) == 0 ? one = any_voter() : one = any_observer();
    if (one != nullptr) one->pause(pause);
  }
  if (Observer* observer = any_observer()) observer->set_idle(below(2) == 0);
  Voter* leads = leader();
  if (setting_.transfers && leads != nullptr && !leads->paused() && below(6) == 0) {
    const auto& voters = leads->group().configuration().voters;
    world_.counted.add(Count::kTransfersAsked);
    ask(group::TransferLeadership{voters[below(voters.size())]});
  }
  if (!choices.empty()) (this->*choices[below(choices.size())])();
  world_.after(world_.between(Duration(0), 2 * setting_.fault_interval),
               [this] { nemesis_turn(); });
}

void Deployment::partition() {
  world_.counted.add(Count::kPartitions);
  network_.heal();
  if (below(3) == 0) return;
  std::map<MemberId, bool> side;
  for (const auto& [id, voter] : voters_) side[id] = below(2) == 0;
  const bool one_way = below(3) == 0;
  for (const auto& [a, left] : side) {
    for (const auto& [b, right] : side) {
      if (left && !right) {
        network_.cut(a, b);
        if (!one_way) network_.cut(b, a);
      }
    }
  }
}

void Deployment::kill_voter() {
  Voter* one = below(3) == 0 ? leader() : any_voter();
  if (one != nullptr && one->running()) one->stop(below(2) == 0);
}

void Deployment::kill_observer() {
  if (Observer* one = any_observer()) one->stop(below(2) == 0);
}

void Deployment::fail_site() {
  world_.counted.add(Count::kSiteFailures);
  for (const auto& [id, voter] : voters_) {
    if (voter->running()) voter->stop(true);
  }
  for (const auto& [name, observer] : observers_) {
    if (observer->running()) observer->stop(true);
  }
}

std::string Deployment::any_address() {
  const Voter* any = any_voter();
  if (any == nullptr || any->group().map().backends.empty()) return "backend-0";
  const auto& backends = any->group().map().backends;
  auto one = backends.begin();
  std::advance(one, static_cast<ptrdiff_t>(below(backends.size())));
  return one->second.spec.address;
}

void Deployment::backend_fault() {
  const std::string address = any_address();
  const auto restart_after = [&](Duration wait) {
    world_.after(wait, [this, address] {
      world_.counted.add(Count::kBackendReplaced);
      backends_.restart(address);
    });
  };
  switch (below(5)) {
    case 0:
      world_.counted.add(Count::kBackendKills);
      backends_.kill(address);
      restart_after(world_.between(ms(100), ms(3000)));
      break;
    case 1:
      world_.counted.add(Count::kBackendHangs);
      backends_.hang(address);
      restart_after(world_.between(ms(100), ms(3000)));
      break;
    case 2:
      world_.counted.add(Count::kBackendSlow);
      backends_.slow(address, world_.between(ms(5), ms(600)));
      restart_after(world_.between(ms(100), ms(3000)));
      break;
    case 3: backends_.slow_once(address, ms(600)); break;
    case 4:
      world_.counted.add(Count::kBackendFlaps);
      for (int i = 0; i < 6; ++i) {
        world_.after(ms(900 * i), [this, address] {
          if (!healed_) backends_.kill(address);
        });
        world_.after(ms(900 * i + 500), [this, address] { backends_.restart(address); });
      }
      break;
  }
  if (below(2) == 0) return;
  // Client traffic fails too.
  const Voter* any = any_voter();
  if (any == nullptr) return;
  for (const auto& [serial, backend] : any->group().map().backends) {
    if (backend.spec.address != address) continue;
    if (Voter* voter = any_voter()) voter->traffic(serial);
    if (Observer* observer = any_observer()) observer->traffic(serial);
    return;
  }
}

/// Makes a healthy backend unreachable for some voters.
void Deployment::cut_backend() {
  world_.counted.add(Count::kBackendCuts);
  const std::string address = any_address();
  for (const auto& [id, voter] : voters_) {
    if (below(2) == 0) backends_.cut(id, address);
  }
  world_.after(world_.between(ms(300), ms(3000)), [this, address] {
    for (const auto& [id, voter] : voters_) backends_.repair(id, address);
  });
}

void Deployment::cut_line() {
  world_.counted.add(Count::kLineCuts);
  if (below(3) == 0) return lines_.heal();
  Observer* observer = any_observer();
  Voter* voter = any_voter();
  if (observer != nullptr && voter != nullptr) lines_.cut(observer->name(), voter->address());
}

/// Adds a new voter, with an id from the map, or removes a voter.
void Deployment::change_members() {
  Voter* leads = leader();
  if (leads == nullptr || leads->paused()) return;
  const raft::Configuration& now = leads->group().configuration();
  const ClusterMap& map = leads->group().map();
  world_.counted.add(Count::kMembershipAsked);
  if (now.voters.size() > 2 && below(2) == 0) {
    world_.counted.add(Count::kVotersRemoved);
    return ask(raft::Change{raft::Remove{now.voters[below(now.voters.size())]}});
  }
  if (now.voters.size() >= 5 || voters_.size() >= 8) return;
  for (const auto& [id, member] : map.members) {
    if (member.role != cluster::MemberRole::kObserver || voters_.contains(id)) continue;
    world_.counted.add(Count::kVotersAdded);
    add_voter(id, std::nullopt);
    voters_.at(id)->start();
    const bool joining = !setting_.releases || below(2) == 0;
    return ask(raft::Change{raft::AddLearner{id, voters_.at(id)->address(), joining}});
  }
}

}  // namespace quorate::group_simulation
