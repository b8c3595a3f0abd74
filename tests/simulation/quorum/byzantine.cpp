// The worlds of a byzantine pool, in which one backend is a liar (liar.h). After the other faults:
//
//   the liar goes on         moves end, the correct replicas agree, and every command succeeds
//   it is honest, or gone    the tombstones are freed
//   it is damaged once       it is accused, and repaired
//
// Only worlds that rest have the last two parts. No correct server may ever be accused.
#include <algorithm>
#include <utility>

#include "proxy/quorum/acceptor_requests.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;

namespace {

/// Sweeps may pause for five minutes while a replica lacks keys, and a rewrite needs three of them.
constexpr Duration kLongestRecovery = 40min;

}  // namespace

void World::add_liar() {
  const auto spy = [this](const std::string& key) {
    std::vector<std::optional<StoredState>> states;
    for (uint32_t i = 0; i < backends_.size(); ++i) {
      if (!is_liar(i) && is_member(i, key)) states.push_back(state_in(model_of(i), key));
    }
    return states;
  };
  liar_.emplace(random_.next(), profile_.liar_stalls, spy);
  note("backend " + std::to_string(profile_.liar) + " lies:" + liar_->describe());
}

Liar::Reply World::answer_of(uint32_t backend, uint32_t proxy, const acceptor::Request& request) {
  SimulatedServer& server = backends_[backend].server;
  if (!is_liar(backend)) return {server.handle(request)};
  // With a vacant place, there is no quorum without the liar.
  const bool is_needed = is_calm_ && counts_[Count::kMemoryLost] != 0 && has_vacant_place();
  return has_liar_stopped_ || is_needed ? liar_->tell_truth(proxy, request, server)
                                        : liar_->handle(proxy, request, server);
}

bool World::has_vacant_place() const {
  return std::ranges::any_of(keys_, [this](const Key& key) {
    const cluster::SlotView& view = table_->slot(table_->slot_of(key.name));
    const auto is_vacant = [](const auto& place) { return place.backend == cluster::kNobody; };
    return std::ranges::any_of(view.replica_set.all(), is_vacant) ||
           std::ranges::any_of(view.next.all(), is_vacant);
  });
}

/// A value up to the watermark must not be on two correct replicas: with the liar, it is chosen.
void World::raise_watermark(cluster::SlotRun& run, const base::Version& watermark) {
  for (const Key& key : keys_) {
    if (table_->slot_of(key.name) != run.first || are_swapped_) continue;
    int holders = 0;
    for (uint32_t i = 0; i < backends_.size(); ++i) {
      const auto state = state_in(model_of(i), key.name);
      const bool is_there = !is_liar(i) && is_member(i, key.name) &&
                            map_.backends.at(cluster::BackendSerial{i + 1}).incarnation;
      holders += is_there && state && state->meta().present() && state->version <= watermark;
    }
    if (holders >= 2) throw Violation{"a rewrite leaves " + key.name + " below its watermark"};
  }
  ++counts_[Count::kRewrites];
  note("slot " + std::to_string(run.first) + " has the watermark " + base::to_string(watermark));
  pool().gc_watermarks.resize(cluster::kSlots);
  pool().gc_watermarks[run.first] = watermark;
  ++run.configuration;
  publish();
}

void World::outlast_liar() {
  // A move waits for each new replica, unless an operator drains it.
  map_.backends.at(cluster::BackendSerial{profile_.liar + 1}).state =
      cluster::BackendState::kDraining;
  heal();
  // Faults are still under way, and a proxy avoids a lost peer for a while.
  run_for(std::chrono::microseconds(profile_.fault_us) + quorum::limits::kUnreachableDelay + 300ms);
  wait_for([this] { check_settled(); });
  first_final_call_ = calls_.calls().size();
  for (int round = 0; round < 2; ++round) {
    call_on_each_key([this](size_t key) {
      return workload_->on_string(key, now_of(proxies_[0]).wall.count() / 1000);
    });
  }
  if (liar_->always_forges()) check_forger_is_accused();
  if (profile_.rests) {
    if (profile_.ends_deleted) {
      call_on_each_key([this](size_t key) { return test::Words{"del", keys_[key].name}; });
    }
    end_lies();
    wait_until_freed();
    if (has_liar_stopped_) damage_once(keys_[random_.below(keys_.size())].name);
  }
  call_on_each_key([this](size_t key) { return test::Words{"get", keys_[key].name}; });
  check_calls();
  check_damage_reports();
  counts_[Count::kLies] = liar_->lies();
  add_counters();
}

void World::wait_for(const std::function<void()>& check) {
  const Instant end = now() + kLongestRecovery;
  for (Duration step = 10ms;; step += step / 2) {
    try {
      return check();
    } catch (const Violation&) {
      if (now() >= end) throw;
    }
    if (step > 10s) check_damage_reports();  // before they are forgotten
    step = std::min<Duration>(step, 30s + 7ms);
    run_for(step);
  }
}

void World::check_settled() {
  const auto has_table = [this](const Proxy& proxy) { return proxy.told == table_; };
  if (!all_ended()) throw Violation{"an operation has not ended after the faults"};
  if (open_slot_requests_ != 0 || !std::ranges::all_of(proxies_, has_table)) {
    throw Violation{"after the faults, the map does not come to rest"};
  }
  check_members(false);
  check_owners();
}

void World::call_on_each_key(const std::function<test::Words(size_t)>& command_on) {
  for (size_t key = 0; key < keys_.size(); ++key) {
    clients_[0].proxy = static_cast<uint32_t>(random_.below(proxies_.size()));
    submit_call(0, {.commands = {command_on(key)}});
  }
  wait_for([this] {
    if (!all_ended()) throw Violation{"an operation has not ended long after its timeout"};
  });
}

bool World::is_liar_accused() const {
  return std::ranges::any_of(proxies_, [this](const Proxy& proxy) {
    const auto damage = proxy.coordinator->alarms().damage;
    return std::ranges::any_of(damage, [this](const quorum::ServerDamage& one) {
      return is_liar(number(one.backend) - 1);
    });
  });
}

/// A sweep finds the forgery, even if no client reads the key.
void World::check_forger_is_accused() {
  const std::string& key = keys_[0].name;
  if (!is_member(profile_.liar, key)) return;
  call_on_each_key([this](size_t one) { return test::Words{"set", keys_[one].name, "1"}; });
  wait_for([this] {
    if (!is_liar_accused()) throw Violation{"a server that forges every state is not accused"};
  });
}

/// The liar's slots move to another backend, or else it tells the truth from now on.
void World::end_lies() {
  has_liar_stopped_ = profile_.spares == 0 || random_.below(2) == 0;
  if (has_liar_stopped_) {
    note("the liar stops lying");
    // A rollback is no evidence while a write is open, or while sweeps do not wait for the server.
    const std::chrono::microseconds open(profile_.liar_stalls ? profile_.timeout_us : 0);
    return run_for(open + quorum::limits::kAvoidDelay + 10ms);
  }
  note("the liar is replaced");
  const cluster::BackendSerial liar{profile_.liar + 1};
  for (cluster::SlotRun& run : pool().slots) {
    cluster::SlotReplicas to = pool().replica_sets[run.replica_set];
    if (run.owner == cluster::SessionId{} || !to.contains(liar)) continue;
    const auto other = std::ranges::find_if(
        map_.backends, [&](const auto& entry) { return !to.contains(entry.first); });
    *std::ranges::find(to.places, liar, &cluster::SlotReplicas::Place::backend) = {
        other->first, run.configuration + 1};
    begin_move(run, to);
  }
  publish();
}

void World::wait_until_freed() {
  wait_for([this] {
    for (const Key& key : keys_) {
      for (uint32_t i = 0; i < backends_.size(); ++i) {
        const auto state = state_in(model_of(i), key.name);
        if (!state || is_faulty(i) || !is_member(i, key.name)) continue;
        if (state->meta().present() && state->expires_at_ms == 0) continue;
        throw Violation{"backend " + std::to_string(i) + " does not free " + key.name};
      }
    }
    for (const Proxy& proxy : proxies_) {
      const quorum::SweepProgress progress = proxy.coordinator->sweep_progress();
      if (progress.slots_in_sync == progress.slots && !progress.is_under_way) continue;
      throw Violation{"after the lies, the sweeps do not find all replicas complete"};
    }
    check_settled();
  });
}

/// Changes the key on the former liar, as a flipped bit or an old snapshot would.
void World::damage_once(const std::string& key) {
  const uint32_t backend = profile_.liar;
  const uint16_t slot = table_->slot_of(key);
  const auto right = state_in(model_of(backend), key);
  const std::vector<StoredState>& known = liar_->states_of(key);
  if (!is_member(backend, key) || known.empty()) return;
  std::optional<StoredState> wrong = known[random_.below(known.size())];
  const bool is_rollback = wrong->meta().present() &&
                           wrong->version < (right ? right->version : table_->gc_watermark(slot));
  if (right && random_.below(4) == 0) {
    wrong.reset();
  } else if (!is_rollback || random_.below(3) == 0) {
    wrong->type = acceptor::Type::kString;
    wrong->value += "0";
    if (random_.below(2) == 0) wrong->version.term.number += 1'000'000;
  }
  ++counts_[Count::kDamages];
  note("the former liar's " + key + " is damaged");
  const acceptor::Target target{cluster::PoolSerial{1}, 0, backends_[backend].incarnation, {}};
  quorum::BulkList words;
  words.add(std::to_string(slot), base::to_string(model_of(backend).fence_term_of(slot)), key);
  backends_[backend].server.handle({target, acceptor::Purge{{words.bytes, words.count}}});
  if (wrong) {
    std::string meta;
    acceptor::append_meta(wrong->meta(), meta);
    words.add(meta, wrong->value);
    backends_[backend].server.handle({target, acceptor::CopyKeys{{words.bytes, words.count}}});
  }
  wait_for([&] {
    const auto now_there = state_in(model_of(backend), key);
    const bool is_unchanged = wrong ? now_there && now_there->version == wrong->version &&
                                          now_there->value == wrong->value
                                    : !now_there;
    if (is_unchanged) throw Violation{"the damaged " + key + " is not repaired"};
    if (!is_liar_accused()) throw Violation{"the damaged server is not accused"};
    check_members(false);
  });
}

}  // namespace quorate::quorum_simulation
