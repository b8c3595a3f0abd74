// The faults, and the simulated group. The group assigns the slots; proxies learn of its decisions
// late, and the group may be down for a while.
#include <algorithm>

#include "consensus/cluster/pool_access.h"
#include "proxy/quorum/mutation.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;

void World::start_proxy(uint32_t index) {
  Proxy& proxy = proxies_[index];
  ++proxy.life;
  proxy.paused_until = proxy.wakes_at = {};
  proxy.is_leaving = false;
  proxy.told = table_;
  proxy.deferred.clear();
  const int64_t skew = std::chrono::microseconds(kLargestSkew).count();
  proxy.skew_us = random_.between(-skew, skew);
  proxy.session = cluster::SessionId{map_.next_session++};
  proxy.connections.assign(backends_.size(), {});
  for (uint32_t other = 0; other < proxies_.size(); ++other) {
    if (other == index) continue;
    PeerLink& between = link(index, other);
    between.up = true;
    ++between.epoch;
  }
  quorum::Options options;
  options.request_timeout = std::chrono::microseconds(profile_.timeout_us);
  options.seed = random_.next();
  options.pool = cluster::PoolSerial{1};
  options.sweep_pause = std::chrono::microseconds(profile_.sweep_pause_us);
  options.installs_at_once = profile_.installs_at_once;
  options.group_reply_bytes = profile_.group_reply_bytes;
  if (profile_.part_size != 0) options.part_size = profile_.part_size;
  // Strings then travel in parts, too, and most collections as pieces of their dump.
  if (profile_.part_size == 2) options.value_bytes = 1;
  if (has_transactions(profile_.mix))
    options.record_keys = static_cast<uint16_t>(profile_.record_keys);
  if (profile_.forgets_idle_keys) options.cache_bytes = 100;
  if (liar_) options.mac_key = codec::Key{.bytes = {1, 2, 3}};
  proxy.coordinator = std::make_unique<quorum::Coordinator>(options);
  proxy.coordinator->adopt(table_, proxy.session, now_of(proxy));
  proxy.coordinator->carried_out();
  cluster::Session session;
  session.id = proxy.session;
  session.name = "p" + std::to_string(index);
  session.coordinator = true;
  map_.sessions.emplace(session.id, session);
  note("proxy " + std::to_string(index) + " starts as session " +
       std::to_string(cluster::number(proxy.session)));
}

void World::kill_proxy(uint32_t index) {
  Proxy& proxy = proxies_[index];
  if (proxy.coordinator == nullptr) return;
  note("proxy " + std::to_string(index) + " dies");
  if (liar_) check_damage_reports();
  for (const auto& [id, pending] : proxy.pending) {
    (workload_ ? calls_.at(pending.event).known
               : keys_[pending.key].history.at(pending.event).known) = EventOutcome::kUnknown;
    --clients_[pending.client].under_way;
  }
  proxy.pending.clear();
  proxy.coordinator.reset();
  ++proxy.life;
  for (Connection& connection : proxy.connections) {
    connection.up = false;
    ++connection.epoch;
  }
  for (uint32_t other = 0; other < proxies_.size(); ++other) {
    if (other != index) cut_peers(index, other);
  }
  const cluster::SessionId session = proxy.session;
  after(std::chrono::microseconds(random_.between(50'000, 600'000)),
        [this, session] { end_session(session); });
  after(std::chrono::microseconds(random_.between(10'000, 900'000)), [this, index] {
    if (proxies_[index].coordinator != nullptr) return;
    start_proxy(index);
    // As in a real group, the new session gets slots of living owners. It does not wait for them.
    for (cluster::SlotRun& run : pool().slots) {
      const bool is_share =
          run.owner != cluster::SessionId{} && run.first % proxies_.size() == index;
      if (is_share && !group_down_) run.owner = proxies_[index].session;
    }
    publish();
  });
}

cluster::SessionId World::any_session() {
  if (map_.sessions.empty()) return {};
  auto it = map_.sessions.begin();
  std::advance(it, random_.below(map_.sessions.size()));
  if (!may_own(it->first) && ++it == map_.sessions.end()) it = map_.sessions.begin();
  return it->first;
}

bool World::may_own(cluster::SessionId session) {
  return map_.sessions.contains(session) && !cluster::is_excluded(pool(), session);
}

void World::end_session(cluster::SessionId session) {
  if (group_down_) {
    after(100ms, [this, session] { end_session(session); });
    return;
  }
  if (map_.sessions.erase(session) == 0) return;
  if (map_.sessions.size() < 2) pool().excluded_owners.clear();
  publish();
}

/// Assigns the slots whose owner is gone, and sends the new table to each proxy after a delay.
void World::publish() {
  std::vector<cluster::SlotRun> runs;
  uint16_t next = 0;
  const auto run_at = [this](uint16_t slot) {
    for (const cluster::SlotRun& run : pool().slots) {
      if (slot >= run.first && slot < run.first + run.count) return run;
    }
    return cluster::SlotRun{};
  };
  std::map<uint16_t, cluster::SlotRun> ours;  // to save time, only slots with keys get owners
  for (const Key& key : keys_) {
    const uint16_t slot = table_->slot_of(key.name);
    cluster::SlotRun run = run_at(slot);
    run.first = slot;
    run.count = 1;
    if (!may_own(run.owner)) run.owner = any_session();
    ours[slot] = run;
  }
  for (const auto& [slot, run] : ours) {
    if (slot > next) runs.push_back({.first = next, .count = static_cast<uint16_t>(slot - next)});
    runs.push_back(run);
    next = static_cast<uint16_t>(slot + 1);
  }
  if (next < cluster::kSlots) {
    runs.push_back({.first = next, .count = static_cast<uint16_t>(cluster::kSlots - next)});
  }
  pool().slots = runs;
  ++map_.index;
  table_ = cluster::ReplicaTable::build(map_, pool());
  for (const auto& [slot, run] : ours) audit_.note_members(*table_, slot);
  for (uint32_t i = 0; i < proxies_.size(); ++i) tell(i);
}

void World::tell(uint32_t index) {
  Proxy& proxy = proxies_[index];
  if (proxy.coordinator == nullptr) return;
  const Duration late =
      random_.below(100) < profile_.late_news && !is_calm_ ? delay() * 20 : delay();
  on_proxy_later(index, proxy.life, now() + late, [this, table = table_](Proxy& it) {
    if (table->index() <= it.told->index()) return;
    it.told = table;
    it.coordinator->adopt(table, it.session, now_of(it));
  });
}

void World::slot_request(uint32_t proxy, const quorum::Output::SlotRequest& slot_request) {
  const bool is_slow = profile_.has_slow_slot_requests &&
                       slot_request.kind == quorum::Output::SlotRequest::Kind::kRecordOwner;
  ++open_slot_requests_;
  after((is_slow ? 1000ms : 5ms) + delay(), [this, proxy, slot_request] {
    --open_slot_requests_;
    if (is_verbose()) {
      note("proxy " + std::to_string(proxy) + " wishes " +
           std::to_string(static_cast<int>(slot_request.kind)) + " of slot " +
           std::to_string(slot_request.slot) + " for session " +
           std::to_string(cluster::number(slot_request.owner)) + (group_down_ ? ", in vain" : ""));
    }
    if (group_down_) return;
    if (slot_request.kind == quorum::Output::SlotRequest::Kind::kEndMove) {
      return end_move(slot_request.slot, slot_request.configuration);
    }
    for (cluster::SlotRun& run : pool().slots) {
      if (run.first != slot_request.slot) continue;
      if (slot_request.kind == quorum::Output::SlotRequest::Kind::kRaiseWatermark) {
        if (slot_request.watermark.term.configuration() != run.configuration) return;
        return raise_watermark(run, slot_request.watermark);
      }
      if (slot_request.kind == quorum::Output::SlotRequest::Kind::kRaiseConfiguration) {
        ++run.configuration;
      } else if (may_own(slot_request.owner)) {
        if (run.owner == slot_request.owner) return;
        run.owner = slot_request.owner;
      }
      return publish();
    }
  });
}

void World::fault() {
  if (is_calm_) return;
  const auto proxy = static_cast<uint32_t>(random_.below(proxies_.size()));
  const auto backend = static_cast<uint32_t>(random_.below(backends_.size()));
  // With a log, a save matters only to the disk that pretends to sync.
  save(static_cast<uint32_t>(random_.below(backends_.size())));
  if (quorum::mutated(quorum::Mutation::kAdmitEvicting) && random_.below(4) == 0) {
    return evict(backend);
  }
  switch (profile_.swarm[random_.below(profile_.swarm.size())]) {
    case Fault::kCut: return cut(proxy, backend);
    case Fault::kCutBackend: return cut_backend(backend);
    case Fault::kCutPeers:
      ++counts_[Count::kPeerCuts];
      return cut_peers(proxy, static_cast<uint32_t>(random_.below(proxies_.size())));
    case Fault::kPauseBackend:
      ++counts_[Count::kBackendPauses];
      note("backend " + std::to_string(backend) + " pauses");
      backends_[backend].paused_until = std::max(backends_[backend].paused_until, for_some_time());
      return;
    case Fault::kPauseProxy: return pause(proxy);
    case Fault::kKillProxy: ++counts_[Count::kProxyKills]; return kill_proxy(proxy);
    case Fault::kHandOver: return hand_over(proxy);
    case Fault::kGroupDown:
      if (group_down_) return;
      ++counts_[Count::kGroupDown];
      note("the group is down");
      group_down_ = true;
      return at(for_some_time() + 300ms, [this] { group_down_ = false; });
    case Fault::kChangeSlots: return change_slots();
    case Fault::kExcludeOwner: return exclude_owner();
    case Fault::kMove: return begin_move();
    case Fault::kOutOfMemory: return fill_memory(backend);
    case Fault::kLoseMemory: return lose_memory(backend);
    case Fault::kLoseWhatAnotherLacks: return lose_what_another_lacks(backend);
    case Fault::kSwapAddresses: return swap_addresses(backend);
    case Fault::kPowerFailure: return prepare_power_failure();
    // These come at their own times, and show most beside a replica that lags.
    case Fault::kLoseForwards:
    case Fault::kDamageFence:
    case Fault::kBreakEffects:
    case Fault::kEnd: return cut(proxy, backend);
  }
}

void World::cut_backend(uint32_t backend) {
  for (uint32_t proxy = 0; proxy < proxies_.size(); ++proxy) cut(proxy, backend);
}

/// Half of the time this backend is the only one with room.
void World::fill_memory(uint32_t backend) {
  ++counts_[Count::kOutOfMemory];
  const bool are_others_full = random_.below(2) == 0;
  for (uint32_t one = 0; one < backends_.size(); ++one) {
    if ((one != backend) != are_others_full) continue;
    note("backend " + std::to_string(one) + " is out of memory");
    backends_[one].server.set_out_of_memory(true);
    at(for_some_time(), [this, one] { backends_[one].server.set_out_of_memory(false); });
  }
}

Instant World::for_some_time() {
  return now() + std::chrono::microseconds(random_.between(1000, profile_.fault_us));
}

void World::pause(uint32_t proxy) {
  ++counts_[Count::kProxyPauses];
  note("proxy " + std::to_string(proxy) + " pauses");
  proxies_[proxy].paused_until = std::max(proxies_[proxy].paused_until, for_some_time());
}

void World::hand_over(uint32_t proxy) {
  Proxy& it = proxies_[proxy];
  if (it.coordinator == nullptr || it.is_leaving || group_down_) return;
  ++counts_[Count::kHandOvers];
  note("proxy " + std::to_string(proxy) + " hands over");
  it.is_leaving = true;
  give_up(proxy, quorum::OwnerWork::kTransactions);
  after(600ms, [this, proxy, life = it.life] {
    if (proxies_[proxy].life == life) kill_proxy(proxy);
  });
}

void World::give_up(uint32_t proxy, quorum::OwnerWork work) {
  on_proxy(proxy, [this, proxy, work](Proxy& one) {
    const bool is_coordinator = work == quorum::OwnerWork::kTransactions;
    one.coordinator->set_drain_stage(
        is_coordinator ? quorum::DrainStage::kNoTransactions : quorum::DrainStage::kNoOperations,
        now_of(one));
    wait_until_quiescent(proxy, work);
  });
}

void World::wait_until_quiescent(uint32_t proxy, quorum::OwnerWork work) {
  on_proxy_later(proxy, proxies_[proxy].life, now() + 5ms, [this, proxy, work](Proxy& one) {
    if (!one.coordinator->is_quiescent(work)) return wait_until_quiescent(proxy, work);
    after(delay(), [this, proxy, work, life = one.life, session = one.session] {
      if (work == quorum::OwnerWork::kSlots) return end_session(session);
      if (proxies_[proxy].life == life) give_up(proxy, quorum::OwnerWork::kSlots);
    });
  });
}

/// The slot gets another owner, or another configuration.
void World::change_slot(cluster::SlotRun& run) {
  if (random_.below(2) == 0) {
    ++run.configuration;
  } else {
    run.owner = any_session();
  }
}

void World::change_slots() {
  if (group_down_) return;
  ++counts_[Count::kConfigurations];
  for (cluster::SlotRun& run : pool().slots) {
    if (run.owner != cluster::SessionId{}) change_slot(run);
  }
  note("the group changes slots");
  publish();
}

void World::exclude_owner() {
  if (group_down_ || map_.sessions.size() < 2) return;
  pool().excluded_owners = {any_session()};
  note("the group excludes session " + std::to_string(number(pool().excluded_owners.front())));
  publish();
}

void World::damage_fence() {
  note("a fence of backend 0 is damaged");
  const base::Term term = base::Term::of(1'000'000, 0, cluster::number(any_session()));
  backends_[0].server.handle(
      {{cluster::PoolSerial{1}, table_->slot_of(keys_[0].name), backends_[0].incarnation, {}},
       acceptor::Install{term, 0}});
}

void World::heal() {
  is_calm_ = true;
  group_down_ = false;
  note("all is calm");
  for (uint32_t i = 0; i < proxies_.size(); ++i) {
    Proxy& proxy = proxies_[i];
    proxy.paused_until = {};
    if (proxy.is_leaving) kill_proxy(i);
    if (proxy.coordinator == nullptr) {
      start_proxy(i);
      publish();
    }
    for (Connection& connection : proxy.connections) connection.up = true;
  }
  for (auto& [pair, between] : links_) between.up = true;
  for (Backend& backend : backends_) {
    backend.paused_until = {};
    backend.server.set_out_of_memory(false);
  }
  publish();
  fill_places();
}

}  // namespace quorate::quorum_simulation
