#include "tests/unit/proxy/quorum/scene.h"

#include <algorithm>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/assert.h"

namespace quorate::test {

using namespace std::chrono_literals;

namespace {

constexpr cluster::PoolSerial kPool{1};
constexpr cluster::Nonce kCluster{1, 2};
constexpr base::WallTime kWallEpoch{1'000'000'000};

cluster::BackendSerial serial_of(uint32_t backend) { return cluster::BackendSerial{backend + 1}; }

}  // namespace

Scene::Scene(uint32_t proxies, uint32_t backends, uint32_t replicas, uint64_t part_size,
             size_t cache_bytes, size_t value_bytes)
    : backends_(backends), proxies_(proxies), links_(size_t{proxies} * backends) {
  map_.cluster = kCluster;
  cluster::Pool pool;
  pool.serial = kPool;
  pool.spec.name = "p";
  const bool is_byzantine = replicas == 4;
  pool.spec.consistency =
      is_byzantine ? cluster::Consistency::kByzantine : cluster::Consistency::kQuorum;
  pool.spec.replicas = replicas;
  pool.spec.placement.hash_tag = "{}";
  pool.slots = {{.first = 0, .count = cluster::kSlots}};
  for (uint32_t i = 0; i < backends; ++i) {
    backends_[i].incarnation = {1, i + 1};
    backends_[i].model.handle(
        {{kPool, 0, {}, {}}, acceptor::Admit{kCluster, {}, backends_[i].incarnation}});
    cluster::Backend in_map;
    in_map.serial = serial_of(i);
    in_map.pool = kPool;
    in_map.spec.name = "b" + std::to_string(i);
    in_map.run_id = "r" + std::to_string(i);
    in_map.incarnation = backends_[i].incarnation;
    map_.backends.emplace(in_map.serial, in_map);
  }
  std::vector<uint32_t> replica_set(replicas);
  for (uint32_t i = 0; i < replicas; ++i) replica_set[i] = i;
  map_.pools.emplace(kPool, pool);
  members_of(replica_set);
  publish();
  slot_ = table_->slot_of("{k}");
  auto& runs = map_.pools.at(kPool).slots;
  const auto after = static_cast<uint16_t>(slot_ + 1);
  runs = {{.first = slot_, .count = 1}};
  if (slot_ > 0) runs.push_back({.first = 0, .count = slot_});
  if (after < cluster::kSlots) {
    runs.push_back({.first = after, .count = static_cast<uint16_t>(cluster::kSlots - after)});
  }
  std::ranges::sort(runs, {}, &cluster::SlotRun::first);
  for (uint32_t i = 0; i < proxies; ++i) {
    Proxy& proxy = proxies_[i];
    proxy.session = cluster::SessionId{i + 1};
    quorum::Options options;
    options.request_timeout = 400ms;
    options.seed = i + 1;
    options.pool = kPool;
    options.sweep_pause = 1s;
    options.part_size = part_size;
    options.cache_bytes = options.expiry_bytes = cache_bytes;
    options.value_bytes = value_bytes;
    if (is_byzantine) options.mac_key = codec::Key{.bytes = {1, 2, 3}};
    proxy.coordinator = std::make_unique<quorum::Coordinator>(options);
    cluster::Session session;
    session.id = proxy.session;
    session.name = "p" + std::to_string(i);
    session.coordinator = true;
    map_.sessions.emplace(session.id, session);
  }
  give_to(0);
  tell_all();
}

// ---- Clients.

uint64_t Scene::submit(uint32_t proxy, const std::vector<std::string>& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const wire::CommandLookup found = wire::look_up_command(views);
  ASSERT(found.spec != nullptr);
  redis::QuorumCommand command;
  const auto refused = command.assign(*found.spec, views, "p");
  ASSERT(!refused);
  return submit(proxy, command);
}

uint64_t Scene::submit_only(uint32_t proxy, const std::vector<std::string>& words) {
  may_pass_ = true;
  return submit(proxy, words);
}

uint64_t Scene::submit_script(uint32_t proxy, const std::string& key) {
  const std::string_view keys[] = {key};
  redis::QuorumCommand command;
  const auto refused = command.assign_script("return 1", keys, {}, false, "p");
  ASSERT(!refused);
  return submit(proxy, command);
}

uint64_t Scene::submit_transaction(uint32_t proxy,
                                   const std::vector<std::vector<std::string>>& commands,
                                   const std::string& watched) {
  redis::TransactionBuilder transaction;
  for (const auto& words : commands) {
    const std::vector<std::string_view> views(words.begin(), words.end());
    const auto refused = transaction.add(*wire::look_up_command(views).spec, views, "p");
    ASSERT(!refused);
  }
  std::vector<redis::WatchedKey> keys;
  if (!watched.empty()) {
    const auto seen = redis::watched_version(watched.substr(3) + "\r\n");
    ASSERT(seen);
    keys.push_back({"{k}", *seen});
  }
  const auto refused = transaction.end(keys, "p");
  ASSERT(!refused);
  return submit(proxy, transaction.command());
}

uint64_t Scene::submit(uint32_t index, const redis::QuorumCommand& command) {
  Proxy& proxy = proxies_[index];
  const uint64_t id = next_operation_++;
  proxy.ends[id] = "";
  proxy.coordinator->submit(quorum::OperationId{id}, command, now(),
                            std::exchange(may_pass_, false));
  carry_out(index);
  deliver_all();
  return id;
}

std::string Scene::end_of(uint64_t id) const {
  for (const Proxy& proxy : proxies_) {
    const auto found = proxy.ends.find(id);
    if (found != proxy.ends.end()) return found->second;
  }
  return "no such operation";
}

std::string Scene::call(uint32_t proxy, const std::vector<std::string>& words) {
  return end_of(submit(proxy, words));
}

// ---- Links.

void Scene::note_release(uint32_t proxy, uint32_t backend, uint32_t release) {
  proxies_[proxy].coordinator->note_release(serial_of(backend), release);
}

void Scene::hold(uint32_t proxy, uint32_t backend) { link(proxy, backend).mode = Mode::kHeld; }

void Scene::hold_answers(uint32_t proxy, uint32_t backend) {
  link(proxy, backend).mode = Mode::kAnswersHeld;
  deliver_all();
}

void Scene::let_one(uint32_t proxy, uint32_t backend) {
  Link& it = link(proxy, backend);
  ASSERT(it.mode == Mode::kHeld && !it.requests.empty());
  it.mode = Mode::kFlows;
  deliver_one(proxy, backend);
  it.mode = Mode::kHeld;
  deliver_all();
}

void Scene::let_requests(uint32_t proxy, uint32_t backend, int count) {
  for (pass(1ms); count > 0; --count, pass(1ms)) let_one(proxy, backend);
}

void Scene::flow(uint32_t proxy, uint32_t backend) {
  link(proxy, backend).mode = Mode::kFlows;
  deliver_all();
}

void Scene::cut(uint32_t proxy, uint32_t backend, Fate fate) {
  Link& it = link(proxy, backend);
  it.mode = Mode::kCut;
  std::deque<Message> lost = std::exchange(it.answers, {});
  for (Message& message : std::exchange(it.requests, {})) {
    if (fate == Fate::kExecuted) backends_[backend].model.handle(message.request->request);
    if (fate == Fate::kLate) backends_[backend].late.push_back(message.request);
    lost.push_back(std::move(message));
  }
  for (const Message& message : lost) {
    proxies_[proxy].coordinator->on_request_lost(message.id, false, now());
    carry_out(proxy);
  }
  deliver_all();
}

void Scene::execute_late(uint32_t backend) {
  for (const auto& request : std::exchange(backends_[backend].late, {})) {
    backends_[backend].model.handle(request->request);
  }
}

bool Scene::deliver_one(uint32_t proxy, uint32_t backend) {
  Link& it = link(proxy, backend);
  if (it.mode == Mode::kHeld) return false;
  if (!it.requests.empty()) {
    Message message = std::move(it.requests.front());
    it.requests.pop_front();
    if (it.mode == Mode::kCut) {
      proxies_[proxy].coordinator->on_request_lost(message.id, true, now());
      carry_out(proxy);
      return true;
    }
    Backend& to = backends_[backend];
    const acceptor::Request& request = message.request->request;
    message.answer = std::make_shared<OwnedAnswer>(to.lie ? to.lie(request, to.model)
                                                          : to.model.handle(request));
    it.answers.push_back(std::move(message));
    if (it.mode != Mode::kFlows) return true;
  }
  if (it.mode != Mode::kFlows || it.answers.empty()) return false;
  const Message message = std::move(it.answers.front());
  it.answers.pop_front();
  if (value_delay_ > Duration::zero() && !message.answer->answer.reply.empty()) {
    slow_.push_back({now_ + value_delay_, proxy, message});
    return true;
  }
  proxies_[proxy].coordinator->on_answer(message.id, message.answer->answer, now());
  carry_out(proxy);
  return true;
}

uint64_t Scene::submit_late(uint32_t proxy, const std::vector<std::string>& words) {
  delays_forwards_ = true;
  const uint64_t id = submit(proxy, words);
  delays_forwards_ = false;
  return id;
}

void Scene::deliver_late_forwards() {
  forwards_ = std::exchange(late_forwards_, {});
  deliver_all();
}

bool Scene::forward_one() {
  if (forwards_.empty()) return false;
  const Forward forward = std::move(forwards_.front());
  forwards_.pop_front();
  if (!proxies_[forward.from].has_room) {
    proxies_[forward.from].coordinator->on_forward_reply(forward.id, End::kNotDelivered, "no room",
                                                         {}, now());
    carry_out(forward.from);
    return true;
  }
  const uint64_t forwarded_command = next_forwarded_++;
  forwarded_commands_[forwarded_command] = {forward.from, forward.id};
  proxies_[forward.to].coordinator->on_forward(quorum::ForwardedCommandId{forwarded_command},
                                               forward.command, forward.seen, forward.identity,
                                               forward.timeout, now());
  carry_out(forward.to);
  return true;
}

void Scene::deliver_all() {
  int rounds = 0;
  for (bool moves = true; moves;) {
    ASSERT(++rounds < 10'000);  // catches an endless loop
    moves = forward_one();
    for (uint32_t proxy = 0; proxy < proxies_.size(); ++proxy) {
      for (uint32_t i = 0; i < backends_.size(); ++i) moves |= deliver_one(proxy, i);
    }
  }
}

void Scene::carry_out(uint32_t index) {
  Proxy& proxy = proxies_[index];
  const quorum::Output& output = proxy.coordinator->output();
  for (const auto& asked : output.asked) {
    link(index, cluster::number(asked.backend) - 1)
        .requests.push_back({asked.id, std::make_shared<OwnedRequest>(asked.request), nullptr});
  }
  for (const auto& ended : output.ended) {
    constexpr const char* kEnds[] = {"ok ", "failed ", "unknown "};
    std::string& end = proxy.ends.at(static_cast<uint64_t>(ended.id));
    ASSERT(end.empty());
    end = kEnds[static_cast<size_t>(ended.end)] + std::string(ended.reply);
    std::erase_if(end, [](char c) { return c == '\r'; });
    std::ranges::replace(end, '\n', ' ');
    end.pop_back();
  }
  for (const auto& forwarded : output.forwarded) {
    uint32_t to = 0;
    while (proxies_[to].session != forwarded.to) ++to;
    (delays_forwards_ ? late_forwards_ : forwards_)
        .push_back({index, to, forwarded.id, *forwarded.command, forwarded.seen, forwarded.identity,
                    forwarded.timeout});
  }
  struct Told {
    ForwardedCommand forwarded_command;
    End end;
    std::string reply;
    quorum::OwnerVersion owner{};
  };
  std::vector<Told> told;
  for (const auto& ended : output.forwarded_commands_ended) {
    const auto found = forwarded_commands_.find(static_cast<uint64_t>(ended.id));
    ASSERT(found != forwarded_commands_.end());
    told.push_back(proxies_[found->second.from].drops_replies
                       ? Told{found->second, End::kUnknown, "-INDETERMINATE no room\r\n"}
                       : Told{found->second, ended.end, std::string(ended.reply), ended.owner});
    forwarded_commands_.erase(found);
  }
  publications_ += output.published.size();
  slot_requests_.insert(slot_requests_.end(), output.slot_requests.begin(),
                        output.slot_requests.end());
  proxy.coordinator->carried_out();
  for (const Told& one : told) {
    proxies_[one.forwarded_command.from].coordinator->on_forward_reply(
        one.forwarded_command.id, one.end, one.reply, one.owner, now());
    carry_out(one.forwarded_command.from);
  }
}

// ---- Time.

quorum::Now Scene::now() const {
  const auto since_start = std::chrono::duration_cast<base::WallTime>(now_.time_since_epoch());
  return {now_, kWallEpoch + since_start};
}

void Scene::pass(Duration time) {
  const base::Instant end = now_ + time;
  while (true) {
    base::Instant next = base::kNever;
    for (const Proxy& proxy : proxies_) {
      next = std::min(next, proxy.coordinator->next_deadline());
    }
    if (!slow_.empty()) next = std::min(next, slow_.front().at);
    if (next > end) break;
    now_ = std::max(next, now_ + Duration(1000));
    while (!slow_.empty() && slow_.front().at <= now_) {
      const SlowAnswer slow = std::move(slow_.front());
      slow_.pop_front();
      proxies_[slow.proxy].coordinator->on_answer(slow.message.id, slow.message.answer->answer,
                                                  now());
      carry_out(slow.proxy);
    }
    for (uint32_t i = 0; i < proxies_.size(); ++i) {
      proxies_[i].coordinator->on_time(now());
      carry_out(i);
    }
    deliver_all();
  }
  now_ = end;
}

void Scene::pass_until_sweeping(uint32_t proxy) {
  for (int i = 0; i < 10'000 && !is_sweeping(proxy); ++i) pass(1ms);
  ASSERT(is_sweeping(proxy));
}

// ---- The group.

cluster::SlotRun& Scene::run() {
  auto& runs = map_.pools.at(kPool).slots;
  return *std::ranges::find(runs, slot_, &cluster::SlotRun::first);
}

uint16_t Scene::members_of(const std::vector<uint32_t>& backends) {
  cluster::Pool& pool = map_.pools.at(kPool);
  cluster::SlotReplicas replica_set;
  const bool is_first = pool.replica_sets.empty();
  const uint32_t joined = is_first ? 1 : run().configuration;
  for (const uint32_t backend : backends) {
    uint32_t since = joined;
    if (!is_first) {
      for (const auto& place : pool.replica_sets[run().replica_set].all()) {
        if (place.backend == serial_of(backend)) since = place.joined;
      }
    }
    replica_set.places[replica_set.count++] = {serial_of(backend), since};
  }
  pool.replica_sets.push_back(replica_set);
  return static_cast<uint16_t>(pool.replica_sets.size() - 1);
}

void Scene::publish() {
  ++map_.index;
  table_ = cluster::ReplicaTable::build(map_, map_.pools.at(kPool));
}

void Scene::lose_peer(uint32_t proxy, uint32_t other) {
  proxies_[proxy].coordinator->on_peer_lost(proxies_[other].session, now());
  carry_out(proxy);
  deliver_all();
}

void Scene::give_to(uint32_t proxy) {
  run().owner = proxies_[proxy].session;
  publish();
}

void Scene::give_next_slot_to(uint32_t proxy) {
  auto& runs = map_.pools.at(kPool).slots;
  cluster::SlotRun next = runs.back();
  next.count = 1;
  next.owner = proxies_[proxy].session;
  ++runs.back().first;
  --runs.back().count;
  runs.insert(runs.end() - 1, next);
  publish();
}

void Scene::reconfigure_all_slots(uint32_t proxy) {
  for (cluster::SlotRun& run : map_.pools.at(kPool).slots) {
    run.owner = proxies_[proxy].session;
    ++run.configuration;
  }
  publish();
}

void Scene::give_to_new_session(uint32_t proxy) {
  const cluster::SessionId id{cluster::number(map_.sessions.rbegin()->first) + 1};
  auto session = map_.sessions.extract(proxies_[proxy].session);
  proxies_[proxy].session = session.key() = session.mapped().id = id;
  map_.sessions.insert(std::move(session));
  give_to(proxy);
}

void Scene::set_drain_stage(uint32_t proxy, quorum::DrainStage drain_stage) {
  proxies_[proxy].coordinator->set_drain_stage(drain_stage, now());
  carry_out(proxy);
  deliver_all();
}

void Scene::exclude(uint32_t proxy) {
  map_.pools.at(kPool).excluded_owners = {proxies_[proxy].session};
  publish();
}

void Scene::raise_configuration() {
  ++run().configuration;
  publish();
}

void Scene::raise_cluster_version() {
  map_.cluster_version = cluster::kNewestClusterVersion;
  raise_configuration();
}

void Scene::raise_watermark(const base::Version& watermark) {
  std::vector<base::Version>& watermarks = map_.pools.at(kPool).gc_watermarks;
  watermarks.resize(cluster::kSlots);
  watermarks[slot_] = watermark;
  raise_configuration();
}

void Scene::begin_move(const std::vector<uint32_t>& backends) {
  ++run().configuration;
  run().phase = cluster::SlotPhase::kJoint;
  run().next = members_of(backends);
  publish();
}

void Scene::end_move() {
  ++run().configuration;
  run().phase = cluster::SlotPhase::kStable;
  run().replica_set = std::exchange(run().next, cluster::SlotRun::kNowhere);
  publish();
}

void Scene::lose_memory(uint32_t backend) {
  backends_[backend].model.flush();
  map_.backends.at(serial_of(backend)).incarnation = {};
  for (cluster::SlotReplicas& replica_set : map_.pools.at(kPool).replica_sets) {
    for (cluster::SlotReplicas::Place& place : replica_set.places) {
      if (place.backend == serial_of(backend)) place = {};
    }
  }
  publish();
}

void Scene::readmit(uint32_t backend) {
  for (cluster::SlotReplicas& replica_set : map_.pools.at(kPool).replica_sets) {
    for (cluster::SlotReplicas::Place& place : replica_set.places) {
      if (place.backend == serial_of(backend)) place = {{}, place.joined, place.backend};
    }
  }
  publish();
}

void Scene::outdo(uint32_t backend) {
  const base::Term term = base::Term::of(table_->slot(slot_).configuration, 9, 77);
  const acceptor::Request install{{kPool, slot_, backends_[backend].incarnation, {}},
                                  acceptor::Install{term, 1}};
  const bool is_installed =
      backends_[backend].model.handle(install).kind == acceptor::AnswerKind::kOk;
  ASSERT(is_installed);
}

void Scene::tell(uint32_t proxy) {
  proxies_[proxy].coordinator->adopt(table_, proxies_[proxy].session, now());
  carry_out(proxy);
  deliver_all();
}

void Scene::tell_all() {
  for (uint32_t i = 0; i < proxies_.size(); ++i) tell(i);
}

size_t Scene::slot_requests(quorum::Output::SlotRequest::Kind kind) const {
  return static_cast<size_t>(
      std::ranges::count(slot_requests_, kind, &quorum::Output::SlotRequest::kind));
}

}  // namespace quorate::test
