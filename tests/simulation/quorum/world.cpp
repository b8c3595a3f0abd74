#include "tests/simulation/quorum/world.h"

#include <algorithm>
#include <set>

#include "backends/redis/quorum/quorum_command.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/assert.h"
#include "consensus/cluster/cluster_version.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;

namespace {

constexpr const char* kNames[] = {"get", "set",   "set",  "set",   "append",
                                  "del", "rpush", "lpop", "lrange"};

/// Adds commands that together change nothing. Their effects are two more commands, and PEXPIRETIME
/// needs a clock, so only one replica runs the transaction.
void leave_to_one_replica(redis::TransactionBuilder& transaction, std::string_view list) {
  using Words = std::vector<std::string_view>;
  for (const Words& words :
       {Words{"rpush", list, "x"}, Words{"rpop", list}, Words{"pexpiretime", list}}) {
    const auto refused = transaction.add(*wire::look_up_command(words).spec, words, "p");
    ASSERT(!refused);
  }
}

/// Returns a description if a read returned a value that expired at least `skew` before the read.
std::optional<std::string> read_after_its_time(const History& history, base::Duration skew) {
  for (const Event& read : history.events()) {
    if (read.verb != Verb::kGet || read.known != EventOutcome::kSucceeded) continue;
    for (const Event& write : history.events()) {
      if (write.verb != Verb::kSetExpiring || read.began <= write.expires_at + skew) continue;
      const size_t at = read.reply.find("\n" + write.text);
      if (at == std::string::npos) continue;
      // a further digit means another value
      const char next = read.reply[at + 1 + write.text.size()];
      if (next >= '0' && next <= '9') continue;
      return write.text + " was read after its time";
    }
  }
  return std::nullopt;
}

}  // namespace

World::World(uint64_t seed, Mix mix, bool verbose, bool runs_scripts)
    : EventQueue({}, verbose), random_(seed), profile_(draw_profile(random_, mix)) {
  const bool syncs = profile_.has(Fault::kPowerFailure);
  const auto pool_serial = cluster::PoolSerial{1};
  map_.cluster = {1, 2};
  const bool is_byzantine = mix == Mix::kByzantine;
  // In the first cluster version, owners write no marks.
  if (has_transactions(mix) || is_byzantine || syncs || profile_.mix == Mix::kHot || seed % 4 != 0)
    map_.cluster_version = cluster::kNewestClusterVersion;
  cluster::Pool pool;
  pool.serial = pool_serial;
  pool.spec.name = "p";
  pool.spec.consistency =
      is_byzantine ? cluster::Consistency::kByzantine : cluster::Consistency::kQuorum;
  pool.spec.replicas = profile_.backends;
  pool.spec.placement.hash_tag = "{}";
  for (uint32_t i = 0; i < profile_.backends + profile_.spares; ++i) {
    Backend backend{.server = SimulatedServer(runs_scripts)};
    backend.incarnation = {1, i + 1};
    acceptor::Request admit{{pool_serial, 0, {}, {}}, acceptor::Admit{{1, 2}, {}, {1, i + 1}}};
    backend.server.handle(admit);
    if (profile_.has(Fault::kBreakEffects) && i == 1) backend.server.refuse_in_effects("rpop");
    backends_.push_back(std::move(backend));
    if (syncs) {
      using enum cluster::Persistence;
      backends_[i].disk.set_persistence(i == profile_.unreliable ? kEverySecond : kAlways);
      save(i);
    }
    cluster::Backend in_map;
    in_map.serial = cluster::BackendSerial{i + 1};
    in_map.pool = pool_serial;
    in_map.spec.name = "b" + std::to_string(i);
    in_map.run_id = run_id_of(i, 0);
    in_map.incarnation = {1, i + 1};
    if (syncs) in_map.persistence = cluster::Persistence::kAlways;
    map_.backends.emplace(in_map.serial, in_map);
  }
  cluster::SlotReplicas replica_set;
  for (uint32_t i = 0; i < profile_.backends; ++i) {
    replica_set.places[replica_set.count++] = {cluster::BackendSerial{i + 1}, 1};
  }
  pool.replica_sets = {replica_set};
  pool.slots = {{.first = 0, .count = cluster::kSlots}};
  map_.pools.emplace(pool_serial, pool);
  table_ = cluster::ReplicaTable::build(map_, map_.pools.at(pool_serial));
  for (uint32_t i = 0; i < profile_.keys; ++i) {
    Key key;
    key.name = profile_.same_slot ? "{k}" + std::to_string(i) : "k" + std::to_string(i);
    key.is_list = random_.below(100) >= profile_.strings;
    keys_.push_back(std::move(key));
  }
  if (has_transactions(mix) || is_byzantine) add_workload();
  if (has_transactions(mix)) add_record_keys();
  if (is_byzantine) add_liar();
  proxies_.resize(profile_.proxies);
  for (uint32_t i = 0; i < profile_.proxies; ++i) {
    start_proxy(i);
    // The first table gives all slots to the proxies that exist then.
    if (!workload_ || i + 1 == profile_.proxies) publish();
  }
  for (uint32_t i = 0; i < profile_.clients; ++i) {
    clients_.push_back({static_cast<uint32_t>(random_.below(profile_.proxies)), 0});
  }
}

Duration World::delay() {
  int64_t us = random_.between(1, is_calm_ ? 500 : profile_.delay_us);
  if (!is_calm_ && random_.chance_ppm(profile_.slow_ppm)) us *= 20;
  return std::chrono::microseconds(us);
}

void World::note(const std::string& line) {
  trace_ = kit::digest(line, trace_);
  say(line);
}

void World::run() {
  for (uint32_t i = 0; i < profile_.clients; ++i) {
    after(10ms + delay(), [this, i] { workload_ ? call_turn(i) : client_turn(i); });
  }
  // Transactions take several round trips, and wait for each other.
  const int64_t waiting_us = workload_ ? 2 * profile_.delay_us * profile_.operations : 0;
  const int64_t span_us =
      static_cast<int64_t>(profile_.operations) * profile_.think_us / profile_.clients + 50'000 +
      waiting_us;
  for (uint32_t i = 0; i < profile_.faults; ++i) {
    after(std::chrono::microseconds(random_.between(0, span_us)), [this] { fault(); });
  }
  if (profile_.has(Fault::kDamageFence)) {
    after(std::chrono::microseconds(random_.between(0, span_us)), [this] { damage_fence(); });
  }
  if (liar_) {
    run_for(std::chrono::microseconds(span_us));
    return outlast_liar();
  }
  Instant calm_at = now() + std::chrono::microseconds(span_us) + 2s;
  at(calm_at, [this] { heal(); });
  if (profile_.rests) {
    at(calm_at + 15s, [this] { check_owners(); });
    calm_at += 40s;
    at(calm_at, [this] {
      check_members(false);
      check_nothing_left();
    });
  }
  at(calm_at + 2500ms, [this] { wake_owners(); });
  at(calm_at + 3s, [this] { final_reads(); });
  run_until(calm_at + 40s);  // sweeps rest between passes
  check();
}

void World::client_turn(uint32_t client) {
  if (is_calm_) return;
  std::vector<uint32_t> open;
  for (uint32_t i = 0; i < keys_.size(); ++i) {
    if (keys_[i].sent < profile_.operations) open.push_back(i);
  }
  if (open.empty()) return;
  Client& me = clients_[client];
  if (me.under_way < profile_.depth && proxies_[me.proxy].coordinator != nullptr &&
      !proxies_[me.proxy].is_leaving) {
    const uint32_t index = open[random_.below(open.size())];
    const bool reads = random_.below(100) < profile_.reads;
    const bool deletes = random_.below(100) < profile_.deletes;
    Verb verb{};
    if (keys_[index].is_list) {
      verb = reads                   ? Verb::kRange
             : deletes               ? Verb::kDelete
             : random_.below(3) == 0 ? Verb::kPop
                                     : Verb::kPush;
      if (random_.below(30) == 0) verb = Verb::kGet;
    } else {
      constexpr Verb kWrites[] = {Verb::kSet, Verb::kSetIfAbsent, Verb::kAppend, Verb::kSet};
      verb = reads ? Verb::kGet : deletes ? Verb::kDelete : kWrites[random_.below(4)];
      if (verb == Verb::kSet && random_.below(100) < profile_.expiring) verb = Verb::kSetExpiring;
      if (random_.below(100) < profile_.wrong_types) verb = Verb::kPush;
    }
    submit(client, index, verb);
  } else if (proxies_[me.proxy].coordinator == nullptr || proxies_[me.proxy].is_leaving) {
    me.proxy = static_cast<uint32_t>(random_.below(profile_.proxies));
    me.connection += 100;  // two connections have no guaranteed order
  }
  after(std::chrono::microseconds(random_.between(1, profile_.think_us)),
        [this, client] { client_turn(client); });
}

void World::submit(uint32_t client, uint32_t key, Verb verb) {
  Client& me = clients_[client];
  Key& of = keys_[key];
  Event event;
  event.client = client + me.connection;
  event.verb = verb;
  event.text = "v" + std::to_string(next_value_++);
  event.began = now();
  std::vector<std::string> args = {kNames[static_cast<int>(verb)], of.name};
  if (verb == Verb::kRange) {
    args.insert(args.end(), {"0", "-1"});
  } else if (verb == Verb::kSet || verb == Verb::kSetExpiring || verb == Verb::kSetIfAbsent ||
             verb == Verb::kAppend || verb == Verb::kPush) {
    args.push_back(event.text);
  }
  if (verb == Verb::kSetIfAbsent) args.push_back("nx");
  if (verb == Verb::kSetExpiring) {
    const int64_t now_ms = now_of(proxies_[me.proxy]).wall.count() / 1000;
    const int64_t expires_at_ms = now_ms + random_.between(5, 200);
    args.insert(args.end(), {"pxat", std::to_string(expires_at_ms)});
    event.expires_at = Instant(std::chrono::milliseconds(expires_at_ms) - kWallEpoch);
  }
  const std::vector<std::string_view> views(args.begin(), args.end());
  redis::QuorumCommand command;
  const wire::CommandLookup found = wire::look_up_command(views);
  ASSERT(found.spec != nullptr);
  const bool is_transaction = of.is_list && (verb == Verb::kPush || verb == Verb::kPop) &&
                              random_.below(100) < profile_.transactions;
  redis::TransactionBuilder transaction;
  const auto refused = is_transaction ? transaction.add(*found.spec, views, "p")
                                      : command.assign(*found.spec, views, "p");
  ASSERT(!refused);
  if (is_transaction && random_.below(2) == 0) leave_to_one_replica(transaction, of.name);
  if (is_transaction) command = transaction.command();
  ++of.sent;
  ++me.under_way;
  const size_t place = of.history.add(event);
  const uint64_t id = next_operation_++;
  note("client " + std::to_string(client) + " at proxy " + std::to_string(me.proxy) + ": " +
       args[0] + " " + of.name + " " + event.text + " (" + std::to_string(id) + ")");
  proxies_[me.proxy].pending[id] = {key, place, client, is_transaction};
  const bool waits_for_replies = profile_.depth == 1 && !is_calm_;
  on_proxy(me.proxy, [this, id, command, waits_for_replies](Proxy& proxy) {
    proxy.coordinator->submit(quorum::OperationId{id}, command, now_of(proxy), waits_for_replies);
  });
}

void World::end_of(Proxy& proxy, uint64_t id, quorum::End end, std::string_view reply) {
  const auto found = proxy.pending.find(id);
  if (found == proxy.pending.end()) throw Violation{"an operation ended twice"};
  const Pending pending = found->second;
  proxy.pending.erase(found);
  --clients_[pending.client].under_way;
  note("  (" + std::to_string(id) + ") ends " + std::to_string(static_cast<int>(end)) + " " +
       std::string(reply.substr(0, reply.find('\r'))));
  const auto [known, count] =
      end == quorum::End::kSucceeded ? std::pair(EventOutcome::kSucceeded, Count::kAcknowledged)
      : end == quorum::End::kFailed  ? std::pair(EventOutcome::kFailed, Count::kFailed)
                                     : std::pair(EventOutcome::kUnknown, Count::kUnknown);
  ++counts_[count];
  if (workload_) return end_call(pending.event, known, reply);
  if (pending.is_transaction && end == quorum::End::kSucceeded) {
    if (!reply.starts_with("*1\r\n") && !reply.starts_with("*4\r\n")) {
      throw Violation{"EXEC was answered " + std::string(reply)};
    }
    reply = wire::RespCursor(reply.substr(4)).skip();
  }
  Event& event = keys_[pending.key].history.at(pending.event);
  event.ended = now();
  event.known = known;
  event.reply = reply;
}

bool World::all_ended() const {
  return std::ranges::all_of(proxies_, [](const Proxy& proxy) { return proxy.pending.empty(); });
}

/// Checks that each proxy holds exactly its recorded slots, and that the replicas' fences agree.
void World::check_owners() const {
  std::map<cluster::SessionId, std::set<uint16_t>> recorded;
  for (const Key& key : keys_) {
    const uint16_t slot = table_->slot_of(key.name);
    const cluster::SessionId owner = table_->slot(slot).owner;
    recorded[owner].insert(slot);
    for (uint32_t i = 0; i < backends_.size(); ++i) {
      const base::Term fence = backends_[i].server.model().fence_term_of(slot);
      if (!is_member(i, key.name) || is_faulty(i) || fence.session == number(owner)) continue;
      throw Violation{"after the faults, slot " + std::to_string(slot) + " of session " +
                      std::to_string(number(owner)) + " has the fence " + base::to_string(fence)};
    }
  }
  for (const Proxy& proxy : proxies_) {
    if (proxy.coordinator->owned_slots() == recorded[proxy.session].size()) continue;
    throw Violation{"after the faults, session " + std::to_string(number(proxy.session)) +
                    " does not hold the slots that are recorded for it"};
  }
}

void World::check_damage_reports() const {
  for (const Proxy& proxy : proxies_) {
    if (proxy.coordinator == nullptr) continue;
    const quorum::Alarms alarms = proxy.coordinator->alarms();
    for (const quorum::ServerDamage& damage : alarms.damage) {
      const uint32_t backend = number(damage.backend) - 1;
      if (is_damaged(backend) || is_liar(backend)) continue;
      throw Violation{"a correct server is accused: " + std::string(damage.what)};
    }
  }
}

/// A proxy with an old table may have outbid the owner unnoticed. The owner finds out through a
/// write, which ends as unknown. The next write must succeed.
void World::wake_owners() {
  if (workload_) {
    for (const test::Call& call : workload_->write_each()) submit_call(1, call);
    return;
  }
  for (uint32_t key = 0; key < keys_.size(); ++key) {
    submit(1, key, keys_[key].is_list ? Verb::kPush : Verb::kAppend);
  }
}

void World::final_reads() {
  if (!all_ended()) throw Violation{"an operation has not ended long after its timeout"};
  if (workload_) return final_calls();
  for (uint32_t key = 0; key < keys_.size(); ++key) {
    submit(0, key, keys_[key].is_list ? Verb::kRange : Verb::kGet);
    submit(1, key, keys_[key].is_list ? Verb::kPush : Verb::kAppend);
    submit(0, key, keys_[key].is_list ? Verb::kRange : Verb::kGet);
    if (profile_.ends_deleted) submit(1, key, Verb::kDelete);
  }
}

void World::check() {
  if (!all_ended()) throw Violation{"an operation has not ended after the faults"};
  workload_ ? check_calls() : check_histories();
  check_members(profile_.ends_deleted && !profile_.has(Fault::kDamageFence));
  check_nothing_left();
  check_owners();
  check_damage_reports();
  add_counters();
}

void World::check_histories() const {
  for (const Key& key : keys_) {
    const size_t last = profile_.ends_deleted ? 4 : 3;
    for (size_t i = key.history.size() - last; i < key.history.size(); ++i) {
      History history = key.history;
      if (history.at(i).known != EventOutcome::kSucceeded) {
        throw Violation{"after the faults, " + key.name + " is not served: " + history.at(i).reply};
      }
    }
    if (const auto violation = read_after_its_time(key.history, kLargestSkew + 1ms)) {
      throw Violation{key.name + ": " + *violation};
    }
    if (const auto violation = key.history.violation()) {
      throw Violation{key.name + " " + *violation};
    }
  }
}

void World::add_counters() {
  for (const Proxy& proxy : proxies_) {
    if (proxy.coordinator == nullptr) continue;
    const quorum::Counters& c = proxy.coordinator->counters();
    const std::pair<Count, uint64_t> all[] = {{Count::kDirectReads, c.direct_reads},
                                              {Count::kInconclusive, c.inconclusive_reads},
                                              {Count::kHedged, c.hedged_reads},
                                              {Count::kForwards, c.forwards},
                                              {Count::kCommitGroups, c.commit_groups},
                                              {Count::kTakeovers, c.takeovers},
                                              {Count::kEmergencies, c.emergencies},
                                              {Count::kTermBumps, c.term_bumps},
                                              {Count::kOwnershipLost, c.ownership_lost},
                                              {Count::kReconciliations, c.reconciliations},
                                              {Count::kNeedState, c.need_state},
                                              {Count::kOldSequence, c.old_sequence},
                                              {Count::kTransfers, c.transfers},
                                              {Count::kWithdrawals, c.withdrawals},
                                              {Count::kSettled, c.settled_writes},
                                              {Count::kCopies, c.copies},
                                              {Count::kExpiries, c.expiries},
                                              {Count::kLazyInstalls, c.lazy_installs},
                                              {Count::kSweeps, c.sweeps},
                                              {Count::kRepaired, c.keys_repaired},
                                              {Count::kTombstonesDropped, c.tombstones_dropped},
                                              {Count::kPurged, c.purged}};
    for (const auto& [count, value] : all) counts_[count] += value;
  }
}

}  // namespace quorate::quorum_simulation
