// The simulated network carries the coordinators' output. Each connection keeps its order, but may
// delay or lose messages.
#include <algorithm>
#include <array>
#include <variant>

#include "backends/redis/quorum/batches.h"
#include "consensus/base/assert.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;
using test::OwnedAnswer;
using test::OwnedRequest;

namespace {

/// The names of the requests, in the order of acceptor::Request's variant.
constexpr auto kRequestNames = std::to_array<const char*>(
    {"admit", "install", "full", "delta", "read", "adopt", "dump", "part", "stage", "watermark",
     "purge", "scan", "piece", "fences", "list", "metas", "dump keys", "copy keys"});
static_assert(kRequestNames.size() ==
              std::variant_size_v<decltype(redis::acceptor::Request::what)>);

/// Returns the keys to which the request may give a state, or else the target's key.
std::vector<std::string> keys_written_by(const acceptor::Request& request) {
  const auto* copy = std::get_if<acceptor::CopyKeys>(&request.what);
  if (copy == nullptr) return {std::string(request.target.key)};
  const std::vector<std::string_view> words = test::bulks(copy->keys.bytes);
  std::vector<std::string> keys;
  for (size_t i = 2; i < words.size(); i += 5) keys.emplace_back(words[i]);
  return keys;
}

}  // namespace

quorum::Now World::now_of(const Proxy& proxy) const {
  const auto since_start = std::chrono::duration_cast<base::WallTime>(now().time_since_epoch());
  return {now(), since_start + kWallEpoch + base::WallTime(proxy.skew_us)};
}

Duration World::distance(uint32_t proxy, uint32_t backend) const {
  const bool is_far = (proxy == profile_.distant_proxy) != (backend == profile_.distant_backend);
  return std::chrono::microseconds(is_far && !is_calm_ ? profile_.distance_us : 0);
}

void World::on_proxy(uint32_t proxy, std::function<void(Proxy&)> what) {
  on_proxy_later(proxy, proxies_[proxy].life, now(), std::move(what));
}

void World::on_proxy_later(uint32_t proxy, uint64_t life, Instant when,
                           std::function<void(Proxy&)> what) {
  at(when, [this, proxy, life, what = std::move(what)] {
    Proxy& it = proxies_[proxy];
    if (it.life != life || it.coordinator == nullptr) return;
    if (it.paused_until > now() || !it.deferred.empty()) {
      if (it.deferred.empty()) {
        at(it.paused_until, [this, proxy, life] { run_deferred(proxy, life); });
      }
      it.deferred.push_back(what);
      return;
    }
    what(it);
    carry_out(proxy);
  });
}

void World::run_deferred(uint32_t proxy, uint64_t life) {
  Proxy& it = proxies_[proxy];
  if (it.life != life || it.coordinator == nullptr) return;
  if (it.paused_until > now()) {
    return at(it.paused_until, [this, proxy, life] { run_deferred(proxy, life); });
  }
  const auto deferred = std::exchange(it.deferred, {});
  for (const auto& what : deferred) {
    what(it);
    carry_out(proxy);
  }
}

void World::carry_out(uint32_t index) {
  Proxy& proxy = proxies_[index];
  const quorum::Output& output = proxy.coordinator->output();
  for (const auto& asked : output.asked) send(index, asked.id, asked.backend, asked.request);
  for (const auto& ended : output.ended) {
    end_of(proxy, static_cast<uint64_t>(ended.id), ended.end, ended.reply);
  }
  for (const auto& forwarded : output.forwarded) forward(index, forwarded);
  for (const auto& ended : output.forwarded_commands_ended) {
    forwarded_command_ended(index, ended.id, ended.end, std::string(ended.reply), ended.owner);
  }
  for (const std::string& messages : output.published) note_published(messages);
  for (const auto& one : output.slot_requests) slot_request(index, one);
  proxy.coordinator->carried_out();
  const Instant wake = proxy.coordinator->next_deadline();
  if (wake == base::kNever || (proxy.wakes_at > now() && proxy.wakes_at <= wake)) return;
  proxy.wakes_at = std::max(wake, now() + 1us);
  on_proxy_later(index, proxy.life, proxy.wakes_at, [this](Proxy& it) {
    it.coordinator->note_has_leader(!group_down_);
    it.coordinator->on_time(now_of(it));
  });
}

void World::send(uint32_t proxy, quorum::RequestId id, cluster::BackendSerial serial,
                 const acceptor::Request& request) {
  Proxy& from = proxies_[proxy];
  const uint32_t backend = cluster::number(serial) - 1;
  Connection& connection = from.connections[backend];
  const auto* raise = std::get_if<acceptor::RaiseWatermark>(&request.what);
  if (raise != nullptr && raise->tombstones.count != 0)
    dropped_up_to_[request.target.slot][backend] = {raise->term, raise->counter};
  if (!connection.up || !is_expected_process(from, backend)) {
    on_proxy_later(proxy, from.life, now(), [this, id](Proxy& it) {
      it.coordinator->on_request_lost(id, true, now_of(it));
    });
    return;
  }
  connection.unanswered.push_back(id);
  // Writes stay in order. Reads may overtake the batched ones, and batched reads may fall behind.
  Instant arrives = std::max(connection.last_there, now() + delay() + distance(proxy, backend));
  if (!acceptor::only_reads(request)) arrives = std::max(arrives, connection.last_batched_there);
  if (acceptor::Writes::kind_of(request)) {
    connection.last_batched_there = arrives;
  } else if (!acceptor::Reads::takes(request)) {
    connection.last_there = arrives;
  }
  const Journey journey{proxy,
                        from.life,
                        backend,
                        backends_[backend].process,
                        connection.epoch,
                        id,
                        std::make_shared<OwnedRequest>(request)};
  at(arrives, [this, journey] { arrive(journey, false); });
}

void World::arrive(const Journey& journey, bool is_late) {
  const auto& [proxy, life, backend, process, epoch, id, request] = journey;
  Backend& to = backends_[backend];
  if (to.process != process) return;  // the connection ended with the old process
  const auto again = [this, journey](Instant when, bool late) {
    at(when, [this, journey, late] { arrive(journey, late); });
  };
  if (to.paused_until > now()) return again(to.paused_until, is_late);
  Proxy& from = proxies_[proxy];
  const bool is_connected =
      from.life == life && from.connections[backend].up && from.connections[backend].epoch == epoch;
  if (!is_connected && !is_late) {
    // The request has left its proxy, so it arrives at any later time or never.
    if (random_.below(2) == 0) return;
    const int64_t late_us = random_.between(0, is_calm_ ? 1000 : 400'000);
    return again(now() + std::chrono::microseconds(late_us), true);
  }
  if (is_late) ++counts_[Count::kLateExecutions];
  if (std::holds_alternative<acceptor::ReadMetas>(request->request.what)) watch_sweep(backend);
  std::map<std::string, base::Version> before;
  for (const std::string& key : keys_written_by(request->request)) {
    before[key] = version_at(backend, key);
  }
  const Liar::Reply reply = answer_of(backend, proxy, request->request);
  const auto answer = std::make_shared<OwnedAnswer>(reply.answer.value_or(acceptor::Answer{}));
  if (is_verbose()) {
    const std::string& key = before.begin()->first;
    const auto* install = std::get_if<redis::acceptor::Install>(&request->request.what);
    note("    proxy " + std::to_string(proxy) + " -> backend " + std::to_string(backend) + ": " +
         kRequestNames[request->request.what.index()] +
         (install != nullptr ? " " + base::to_string(install->term) : "") + " slot " +
         std::to_string(request->request.target.slot) + " " + key + (is_late ? " (late)" : "") +
         " -> " + std::to_string(static_cast<int>(answer->answer.kind)) + " meta " +
         base::to_string(answer->answer.meta.version) + " floor " +
         base::to_string(answer->answer.fence_term) + " has " +
         base::to_string(version_at(backend, key)));
  }
  for (const auto& [key, version] : before) {
    if (!is_liar(backend)) check_version(backend, key);
    if (version_at(backend, key) == version) continue;
    if (is_late || !is_member(backend, key))
      late_writes_[{backend, key}] = version_at(backend, key);
    if (has_transactions(profile_.mix)) on_written(proxy, backend, key);
  }
  if (!liar_ && std::holds_alternative<acceptor::RaiseWatermark>(request->request.what)) {
    check_watermark(backend, request->request.target.slot);
  }
  if (is_connected) send_back(journey, reply.answer ? answer : nullptr, reply.delay);
}

void World::send_back(const Journey& journey, std::shared_ptr<OwnedAnswer> answer, Duration wait) {
  Connection& connection = proxies_[journey.proxy].connections[journey.backend];
  connection.last_back =
      std::max(connection.last_back, now() + delay() + distance(journey.proxy, journey.backend));
  if (answer == nullptr) wait = std::chrono::microseconds(profile_.timeout_us);
  on_proxy_later(journey.proxy, journey.life, connection.last_back + wait,
                 [this, journey, answer = std::move(answer)](Proxy& it) {
                   Connection& back = it.connections[journey.backend];
                   if (!back.up || back.epoch != journey.epoch) return;
                   std::erase(back.unanswered, journey.id);
                   if (answer == nullptr)
                     return it.coordinator->on_request_lost(journey.id, false, now_of(it));
                   it.coordinator->on_answer(journey.id, answer->answer, now_of(it));
                 });
}

void World::check_version(uint32_t backend, std::string_view key) {
  const test::AcceptorModel& model = backends_[backend].server.model();
  const auto found = model.metas().find(std::string(key));
  if (found == model.metas().end()) return;
  const acceptor::Meta& meta = found->second.meta;
  const bool is_dropped =
      profile_.has(Fault::kBreakEffects) && meta.present() && model.value_of(key).empty();
  if (is_dropped) return;
  const std::string name = std::string(key) + " " + base::to_string(meta.version);
  const std::string state = model.value_of(key) + std::to_string(meta.expires_at_ms);
  const auto [known, is_new] = states_.emplace(name, state);
  if (!is_new && known->second != state) throw Violation{name + " stands for two states"};
}

void World::check_watermark(uint32_t backend, uint16_t slot) const {
  const base::Version watermark = backends_[backend].server.model().gc_watermark_of(slot);
  for (const Key& key : keys_) {
    if (table_->slot_of(key.name) != slot || is_damaged(backend) || are_swapped_ ||
        !version_at(backend, key.name).is_zero()) {
      continue;
    }
    std::map<base::Version, size_t> holders;
    const cluster::ReplicaList& replicas = table_->slot(slot).replica_set;
    for (const cluster::ReplicaList::Place& place : replicas.all()) {
      if (place.backend == cluster::kNobody) continue;
      const cluster::ReplicaBackend& holder = table_->backends()[place.backend];
      const uint32_t index = number(holder.serial) - 1;
      const auto& metas = backends_[index].server.model().metas();
      const auto found = metas.find(key.name);
      if (holder.run_id != run_id_of(index, backends_[index].process) || found == metas.end() ||
          !found->second.meta.present() || found->second.meta.version > watermark ||
          ++holders[found->second.meta.version] < replicas.majority()) {
        continue;
      }
      throw Violation{"the watermark of backend " + std::to_string(backend) + " deletes " +
                      key.name + ", which a majority holds"};
    }
  }
}

void World::watch_sweep(uint32_t backend) {
  for (const auto& [key, stored] : backends_[backend].server.model().metas()) {
    const auto lists = dropped_up_to_.find(table_->slot_of(key));
    if (stored.meta.present() || lists == dropped_up_to_.end()) continue;
    size_t others = 0;
    bool is_told = false;
    for (const auto& [receiver, watermark] : lists->second) {
      if (watermark < stored.meta.version) continue;
      if (receiver == backend) is_told = true;
      if (version_at(receiver, key).is_zero()) ++others;
    }
    if (!is_told && others >= 2) reach("silent_at_drop");
  }
}

void World::cut(uint32_t index, uint32_t backend) {
  Proxy& proxy = proxies_[index];
  if (proxy.coordinator == nullptr || !proxy.connections[backend].up) return;
  ++counts_[Count::kCuts];
  note("the connection of proxy " + std::to_string(index) + " to backend " +
       std::to_string(backend) + " is cut");
  Connection& connection = proxy.connections[backend];
  connection.up = false;
  ++connection.epoch;
  const std::deque<quorum::RequestId> lost = std::exchange(connection.unanswered, {});
  on_proxy(index, [this, index, lost](Proxy& it) {
    for (const quorum::RequestId id : lost) {
      it.coordinator->on_request_lost(id, false, now_of(it));
      carry_out(index);
    }
  });
  const int64_t for_us = random_.between(1000, profile_.fault_us);
  after(std::chrono::microseconds(is_calm_ ? 0 : for_us),
        [this, index, backend, life = proxy.life] {
          if (proxies_[index].life == life) proxies_[index].connections[backend].up = true;
        });
}

// ---- Between proxies.

void World::forward(uint32_t index, const quorum::Output::Forwarded& forwarded) {
  Proxy& from = proxies_[index];
  const quorum::ForwardId id = forwarded.id;
  uint32_t to = 0;
  while (to < proxies_.size() &&
         (proxies_[to].coordinator == nullptr || proxies_[to].session != forwarded.to)) {
    ++to;
  }
  if (to == proxies_.size() || to == index || !link(index, to).up) {
    on_proxy_later(index, from.life, now(), [this, id](Proxy& it) {
      it.coordinator->on_forward_reply(id, quorum::End::kNotDelivered, {}, {}, now_of(it));
    });
    return;
  }
  PeerLink& between = link(index, to);
  Instant& last = between.last[index < to ? 0 : 1];
  const bool is_slow = forwarded.command->step().kind == redis::Step::Kind::kLock && !is_calm_ &&
                       random_.below(100) < profile_.slow_locks;
  last = std::max(last, now() + delay() * (is_slow ? 100 : 1));
  const uint64_t forwarded_command = next_forwarded_++;
  forwarded_commands_[forwarded_command] = {index, from.life, between.epoch, id};
  const bool is_struck =
      profile_.lost_forwards != 0 && !is_calm_ && random_.below(100) < profile_.lost_forwards;
  at(is_struck ? strike_forward(index, to, last) : last,
     [this, index, to, forwarded_command, epoch = between.epoch, to_life = proxies_[to].life,
      seen = forwarded.seen, identity = forwarded.identity, timeout = forwarded.timeout,
      command = *forwarded.command] {
       PeerLink& now_between = link(index, to);
       const bool is_late = !now_between.up || now_between.epoch != epoch;
       if (is_late && random_.below(2) == 0) return;  // the connection was cut meanwhile
       if (is_late) ++counts_[Count::kLateForwards];
       on_proxy_later(to, to_life, now(),
                      [this, forwarded_command, seen, identity, timeout, command](Proxy& it) {
                        it.coordinator->on_forward(quorum::ForwardedCommandId{forwarded_command},
                                                   command, seen, identity, timeout, now_of(it));
                      });
     });
}

Instant World::strike_forward(uint32_t from, uint32_t to, Instant arrives) {
  const uint64_t kind = random_.below(3);
  const bool is_late = kind == 0;
  at(is_late ? now() : arrives + delay(), [this, from, to, kills = kind == 1] {
    if (is_calm_) return;  // a slow forward may arrive after the faults have ended
    kills ? kill_proxy(to) : cut_peers(from, to);
  });
  return arrives + std::chrono::microseconds(is_late ? random_.between(1, profile_.timeout_us) : 0);
}

void World::forwarded_command_ended(uint32_t proxy, quorum::ForwardedCommandId id, quorum::End end,
                                    std::string reply, quorum::OwnerVersion owner) {
  const auto found = forwarded_commands_.find(static_cast<uint64_t>(id));
  if (found == forwarded_commands_.end()) throw Violation{"a forwarded command ended twice"};
  const ForwardedCommand forwarded_command = found->second;
  forwarded_commands_.erase(found);
  PeerLink& between = link(proxy, forwarded_command.from);
  if (!between.up || between.epoch != forwarded_command.link_epoch) return;
  Instant& last = between.last[proxy < forwarded_command.from ? 0 : 1];
  last = std::max(last, now() + delay());
  at(last, [this, proxy, forwarded_command, end, reply, owner] {
    PeerLink& now_between = link(proxy, forwarded_command.from);
    if (!now_between.up || now_between.epoch != forwarded_command.link_epoch) return;
    on_proxy_later(forwarded_command.from, forwarded_command.from_life, now(),
                   [this, forwarded_command, end, reply, owner](Proxy& it) {
                     it.coordinator->on_forward_reply(forwarded_command.id, end, reply, owner,
                                                      now_of(it));
                   });
  });
}

void World::cut_peers(uint32_t a, uint32_t b) {
  PeerLink& between = link(a, b);
  if (a == b || !between.up) return;
  between.up = false;
  ++between.epoch;
  note("proxies " + std::to_string(a) + " and " + std::to_string(b) + " lose each other");
  for (const auto& [one, other] : {std::pair{a, b}, std::pair{b, a}}) {
    if (proxies_[one].coordinator == nullptr) continue;
    const cluster::SessionId session = proxies_[other].session;
    on_proxy(one,
             [this, session](Proxy& it) { it.coordinator->on_peer_lost(session, now_of(it)); });
  }
  const int64_t for_us = random_.between(1000, profile_.fault_us);
  after(std::chrono::microseconds(is_calm_ ? 0 : for_us), [this, a, b] { link(a, b).up = true; });
}

}  // namespace quorate::quorum_simulation
