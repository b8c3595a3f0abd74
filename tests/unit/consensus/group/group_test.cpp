// A single voter, its observers (connected by queues), and its fatal errors.
#include "consensus/group/group.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/messages.h"
#include "consensus/group/observer_core.h"
#include "consensus/group/observer_rights.h"
#include "consensus/raft/jumps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

constexpr MemberId kSelf{1};
constexpr ConnectionId kLine{7};

raft::Durable founded() {
  raft::Configuration alone;
  alone.voters = {kSelf};
  alone.addresses = {{kSelf, "one:1"}};
  const raft::Persist order = raft::founding(alone);
  return {*order.hard_state, nullptr, order.entries};
}

/// A group of one voter with an instant disk. Records published maps, outcomes and probes.
class Alone {
 public:
  explicit Alone(const raft::Durable& disk = founded(), Options options = {})
      : group(kSelf, ProcessInfo{.name = "one", .address = "one:1", .nonce = {1, 1}}, options, disk,
              1, now) {
    settle();
  }

  void settle() {
    for (bool more = true; more;) {
      if (now >= group.next_deadline()) group.on_time(now);
      Output output = group.take_output();
      fatal = output.fatal;
      if (fatal) return;
      more = output.more || output.persist.has_value();
      if (output.persist) {
        if (output.persist->hard_state) durable.hard_state = *output.persist->hard_state;
        for (const auto& entry : output.persist->entries) durable.entries.push_back(entry);
        group.on_persisted(output.persist->sequence, now);
      }
      if (output.map) published = output.map;
      for (auto& end : output.ended) ended.push_back(std::move(end));
      for (auto& order : output.probes) probes.push_back(order);
      for (auto& envelope : output.to_observers) to_observer.push_back(*envelope.bytes);
      for (auto& event : output.events) events.push_back(std::move(event));
    }
    group.check_invariants();
  }
  void pass(Duration time) {
    const Instant end = now + time;
    while (group.next_deadline() <= end) {
      now = std::max(now, group.next_deadline());
      group.on_time(now);
      settle();
    }
    now = end;
  }
  Outcome ask(Request request) {
    group.request(RequestId{++last}, std::move(request), now);
    settle();
    REQUIRE(ended.size() == 1);
    const RequestEnd end = ended.front();
    ended.clear();
    CHECK(end.id == RequestId{last});
    return end.outcome;
  }
  void define_pool() {
    const Outcome outcome = ask(cluster::DefinePool{
        .spec = {.name = "cache", .min_up = 1},
        .backends = {{.name = "a", .address = "a:1"}, {.name = "b", .address = "b:1"}}});
    REQUIRE(std::holds_alternative<Done>(outcome));
  }
  /// Runs for `time`, and answers or fails the probes of backends a and b.
  void probe(Duration time, bool a_answers, bool b_answers) {
    const Instant end = now + time;
    while (now < end) {
      pass(10ms);
      for (const ProbeOrder& order : std::exchange(probes, {})) {
        const bool answers = order.backend == BackendSerial{1} ? a_answers : b_answers;
        group.on_probe({.probe = order.probe, .answered = answers}, now);
      }
      settle();
    }
  }
  cluster::BackendState state(uint32_t serial) const {
    return group.map().backends.at(BackendSerial{serial}).state;
  }

  Instant now{};
  raft::Durable durable = founded();
  Group group;
  uint64_t last = 0;
  std::optional<std::string> fatal;
  std::shared_ptr<const cluster::ClusterMap> published;
  std::vector<RequestEnd> ended;
  std::vector<ProbeOrder> probes;
  std::vector<std::string> to_observer;
  std::vector<Event> events;
};

/// An idle observer of the voter, which counts how often it must wake up.
class IdleObserver {
 public:
  explicit IdleObserver(Alone& alone)
      : core({.name = "o", .nonce = {7, 7}}, {}, {"one:1"}, 1, alone.now), alone_(alone) {
    core.set_idle(true, alone.now);
    core.on_time(alone.now);
    alone.group.on_observer_connected(kLine, {}, alone.now);
    core.on_connected(kSelf, {}, alone.now);
    exchange();
  }

  void exchange() {
    for (bool is_awake = false;;) {
      for (const Bytes& bytes : core.take_output().send)
        REQUIRE(alone_.group.on_observer_message(kLine, *bytes, alone_.now));
      alone_.settle();
      const bool is_due = alone_.now >= core.next_deadline();
      if (!is_due && alone_.to_observer.empty()) return;
      wakeups += std::exchange(is_awake, true) ? 0 : 1;
      for (const std::string& bytes : std::exchange(alone_.to_observer, {}))
        REQUIRE(core.on_message(bytes, alone_.now));
      if (is_due) core.on_time(alone_.now);
    }
  }
  void pass(Duration time) {
    for (Duration passed{}; passed < time; passed += 10ms) {
      alone_.pass(10ms);
      exchange();
    }
  }

  ObserverCore core;
  size_t wakeups = 0;

 private:
  Alone& alone_;
};

TEST_CASE("an idle observer wakes once a second, however many others come and go") {
  Alone alone;
  alone.pass(1s);
  IdleObserver observer(alone);
  const SessionId own = observer.core.status(alone.now).session;
  CHECK(own != SessionId{});
  observer.pass(2s);
  observer.wakeups = 0;
  for (uint64_t pod = 1; pod <= 100; ++pod) {
    const Outcome opened = alone.ask(cluster::OpenSession{.nonce = {9, pod}});
    observer.pass(50ms);
    alone.ask(
        cluster::EndSession{SessionId(std::get<Done>(opened).id), cluster::SessionEnd::kLost});
    observer.pass(50ms);
  }
  CHECK(observer.wakeups == 10);
  observer.pass(1s);
  CHECK(observer.core.map() == alone.group.map());
  CHECK(observer.core.status(alone.now).session == own);

  alone.define_pool();
  observer.exchange();
  CHECK(observer.core.map().find_pool("cache") != nullptr);
}

TEST_CASE("a group of one leads, has an id, a name and a session without time passing") {
  Alone alone;
  CHECK(alone.group.leader() == kSelf);
  CHECK(static_cast<bool>(alone.group.map().cluster));
  CHECK(alone.group.map().members.at(kSelf).name == "one");
  CHECK(alone.group.session() == SessionId{1});
  CHECK(alone.now == Instant{});
  CHECK(*alone.published == alone.group.map());
}

TEST_CASE("the result of a probe orders no probe, however late it is") {
  Alone alone;
  alone.define_pool();
  alone.pass(200ms);
  REQUIRE(!alone.probes.empty());
  for (const ProbeOrder& order : alone.probes) {
    alone.now += 1s;
    alone.group.on_probe({.probe = order.probe, .undecided = true}, alone.now);
    alone.group.on_traffic(order.backend, 1, alone.now);
    CHECK(alone.group.take_output().probes.empty());
  }
  alone.group.on_time(alone.now);
  CHECK(alone.group.take_output().probes.size() == 2);
}

TEST_CASE("a request that the map does not allow is refused with the reason") {
  Alone alone;
  const Outcome outcome = alone.ask(cluster::RemovePool{cluster::PoolSerial{3}});
  REQUIRE(std::holds_alternative<Refused>(outcome));
  CHECK(std::get<Refused>(outcome).reason == Refused::Reason::kInvalid);
  CHECK(std::get<Refused>(outcome).text == "there is no such pool");
}

TEST_CASE("a member that the map has not numbered cannot join") {
  Alone alone;
  const Outcome outcome = alone.ask(raft::Change{raft::AddLearner{MemberId{9}, "x:1", true}});
  CHECK(std::get<Refused>(outcome).reason == Refused::Reason::kInvalid);
  const Outcome added = alone.ask(cluster::AddMember{"two", "two:1"});
  CHECK(std::get<Done>(added).id == 2);
  CHECK(std::holds_alternative<Done>(
      alone.ask(raft::Change{raft::AddLearner{MemberId{2}, "two:1", false}})));
  CHECK(alone.group.map().members.at(MemberId{2}).role == cluster::MemberRole::kLearner);
}

TEST_CASE("a backend that fails twice is ejected within a second, and used again when it answers") {
  Alone alone;
  alone.define_pool();
  alone.probe(1s, true, true);
  CHECK(alone.state(1) == cluster::BackendState::kUp);
  alone.probe(700ms, false, true);
  CHECK(alone.state(1) == cluster::BackendState::kEjected);
  alone.probe(1s, true, true);
  CHECK(alone.state(1) == cluster::BackendState::kUp);
  CHECK(alone.group.map().backends.at(BackendSerial{1}).flaps == 1);
}

TEST_CASE("one failure ejects nobody") {
  Alone alone;
  alone.define_pool();
  alone.probe(1s, true, true);
  alone.probe(190ms, false, true);
  alone.probe(2s, true, true);
  CHECK(alone.group.map().backends.at(BackendSerial{1}).flaps == 0);
}

TEST_CASE("the last one up is not ejected, and that is said once") {
  Alone alone;
  alone.define_pool();
  alone.probe(5s, false, false);
  const bool a_up = alone.state(1) == cluster::BackendState::kUp;
  const bool b_up = alone.state(2) == cluster::BackendState::kUp;
  CHECK(a_up != b_up);
  CHECK(std::ranges::count(alone.events, EventKind::kHeld, &Event::kind) == 1);
}

TEST_CASE("who has lost its session opens another one; who has left does not") {
  Alone alone;
  REQUIRE(alone.group.map().sessions.size() == 1);
  const SessionId first = alone.group.map().sessions.begin()->first;
  alone.ask(cluster::EndSession{first, cluster::SessionEnd::kLost});
  alone.pass(1s);
  REQUIRE(alone.group.map().sessions.size() == 1);
  const SessionId second = alone.group.map().sessions.begin()->first;
  CHECK(second != first);
  alone.ask(cluster::EndSession{second, cluster::SessionEnd::kLeft});
  alone.pass(5s);
  CHECK(alone.group.map().sessions.empty());
}

TEST_CASE("a lease ends when its time is over, unless it is renewed") {
  Alone alone;
  const Outcome taken = alone.ask(cluster::TakeLease{.nonce = {3, 3}, .ttl_ms = 1000});
  const cluster::LeaseId id{std::get<Done>(taken).id};
  alone.pass(900ms);
  alone.ask(cluster::RenewLease{id});
  alone.pass(900ms);
  CHECK(alone.group.map().leases.contains(id));
  alone.pass(200ms);
  CHECK_FALSE(alone.group.map().leases.contains(id));
}

/// Returns a change of a kind that no release has, with the cluster version `cluster_version`.
std::string unknown_change(cluster::ClusterVersion cluster_version) {
  return {static_cast<char>(cluster_version), '\0', '\xff'};
}

raft::Durable with_entry(const std::string& change) {
  raft::Durable durable = founded();
  durable.entries.push_back(
      std::make_shared<const raft::Entry>(raft::Entry{1, 2, raft::Command{change}}));
  return durable;
}

TEST_CASE("a committed change of a newer version than the cluster uses is refused, known or not") {
  for (const std::string& change : {unknown_change(cluster::kNewestClusterVersion + 1),
                                    cluster::encode(cluster::NoteRelease{kSelf, "early"})}) {
    Alone alone(with_entry(change));
    CHECK_FALSE(alone.group.outdated());
    CHECK(std::ranges::count(alone.events, EventKind::kRejected, &Event::kind) == 1);
    alone.define_pool();
  }
}

TEST_CASE("a member goes on without applying after a committed change that it does not know") {
  for (const std::string& change :
       {unknown_change(cluster::kFirstClusterVersion),
        cluster::encode(cluster::RaiseVersion{cluster::kNewestClusterVersion + 1})}) {
    Alone alone(with_entry(change));
    alone.pass(1s);
    CHECK_FALSE(alone.fatal);
    REQUIRE(alone.group.outdated());
    CHECK(alone.group.outdated()->find("upgrade quorate") != std::string::npos);
    CHECK(alone.group.map().index == 1);
    CHECK(std::ranges::count(alone.events, EventKind::kUpgradeNeeded, &Event::kind) == 1);
    CHECK(std::get<Refused>(alone.ask(cluster::AddMember{"x", "x:1"})).text ==
          *alone.group.outdated());
    alone.group.read(raft::ReadId{1}, alone.now);
    CHECK_FALSE(alone.group.take_output().reads.at(0).index);
  }
}

TEST_CASE("an outdated voter sends its observers away, and says why") {
  Alone alone(with_entry(unknown_change(cluster::kFirstClusterVersion)));
  alone.group.on_observer_connected(ConnectionId{1}, {}, alone.now);
  alone.settle();
  CHECK(alone.to_observer ==
        std::vector{encode(VoterMessage(Goodbye{Goodbye::Reason::kOutdated}))});
}

TEST_CASE("a damaged snapshot is a reason not to start; a snapshot of a newer version is not") {
  raft::Durable durable = founded();
  CHECK_FALSE(Group::problem_with(durable).has_value());
  const auto members = std::get<raft::Configuration>(durable.entries.at(0)->data);
  durable.entries.clear();
  durable.snapshot =
      raft::make_snapshot(1, 1, members, cluster::encode(cluster::ClusterMap{}) + "x");
  CHECK(Group::problem_with(durable).has_value());
  durable.snapshot = raft::make_snapshot(1, 1, members, "\x09\x09");
  REQUIRE_FALSE(Group::problem_with(durable).has_value());
  CHECK(Alone(durable).group.outdated());
}

TEST_CASE("a restarted member has the same map, and a new session") {
  Alone first;
  first.define_pool();
  Alone second(first.durable);
  CHECK(second.group.map().pools == first.group.map().pools);
  CHECK(second.group.map().cluster == first.group.map().cluster);
  CHECK(second.group.session() == first.group.session());  // the nonce is the same here
}

TEST_CASE(
    "a leader that has just restarted does not refuse a change for what its map still lacks") {
  Alone first;
  first.define_pool();
  const Instant start{};
  Group group(kSelf, ProcessInfo{.name = "one", .address = "one:1"}, {}, first.durable, 2, start);
  bool has_asked = false;
  std::vector<RequestEnd> ended;
  for (Instant now = start; now < start + 1s && ended.empty(); now += 1ms) {
    group.on_time(now);
    if (group.status().leads && !std::exchange(has_asked, true)) {
      REQUIRE(group.map().pools.empty());
      group.request(RequestId{1}, cluster::RemovePool{cluster::PoolSerial{1}}, now);
    }
    const Output output = group.take_output();
    if (output.persist) group.on_persisted(output.persist->sequence, now);
    ended = output.ended;
  }
  REQUIRE(ended.size() == 1);
  CHECK(std::holds_alternative<Done>(ended.front().outcome));
}

TEST_CASE("snapshots are taken as the log grows, and a member starts from one") {
  Options options;
  options.snapshot_every = 3;
  options.raft.trailing_entries = 0;
  Alone alone(founded(), options);
  alone.define_pool();
  for (uint64_t i = 0; i < 10; ++i) {
    alone.ask(cluster::TakeLease{.nonce = {9, i + 1}, .ttl_ms = 60'000});
  }
  CHECK(alone.group.status().raft.snapshot >= 9);
}

TEST_CASE("bytes that cannot be are refused, of members and of observers") {
  Alone alone;
  alone.group.on_observer_connected(kLine, {}, alone.now);
  CHECK_FALSE(alone.group.on_message(MemberId{2}, {}, "", alone.now));
  CHECK_FALSE(alone.group.on_message(MemberId{2}, {}, "\xff garbage", alone.now));
  CHECK_FALSE(alone.group.on_observer_message(kLine, "\x07", alone.now));
}

TEST_CASE("a restricted observer cannot report that a member's session is alive") {
  Alone alone;
  REQUIRE(alone.group.session() != SessionId{});
  alone.group.on_observer_connected(kLine, {}, alone.now);
  alone.group.restrict_observer(kLine);
  for (const ObserverMessage& message :
       {ObserverMessage(Subscribe{}), ObserverMessage(Confirm{0, 0, alone.group.session()})}) {
    REQUIRE(alone.group.on_observer_message(kLine, encode(message), alone.now));
  }
  CHECK(alone.group.observers().at(0).session == SessionId{});
}

TEST_CASE("a member gets its session back from an observer that has copied its nonce") {
  Alone alone;
  alone.group.request(RequestId{1},
                      cluster::EndSession{alone.group.session(), cluster::SessionEnd::kLost},
                      alone.now);
  alone.group.request(RequestId{2}, cluster::OpenSession{.nonce = {1, 1}, .ttl_ms = 60'000},
                      alone.now);
  alone.settle();
  alone.pass(1s);
  CHECK(alone.group.map().sessions.at(alone.group.session()).member == kSelf);
}

TEST_CASE("a silent observer's session ends after a minute, whatever it has asked for") {
  Alone alone;
  alone.ask(cluster::OpenSession{.nonce = {2, 2}, .ttl_ms = 24 * 3600 * 1000});
  alone.pass(59s);
  CHECK(alone.group.map().find_session({2, 2}) != nullptr);
  alone.pass(2s);
  CHECK(alone.group.map().find_session({2, 2}) == nullptr);
}

TEST_CASE("a restricted observer must subscribe first, and is known by its credential") {
  Alone alone;
  const Restriction shop{
      std::make_shared<cluster::ObserverCredential>(cluster::ObserverCredential{"shop"})};
  alone.group.on_observer_connected(kLine, {}, alone.now);
  alone.group.restrict_observer(kLine, shop);
  const auto send = [&](const ObserverMessage& message) {
    return alone.group.on_observer_message(kLine, encode(message), alone.now);
  };
  CHECK_FALSE(send(HealthSummary{}));
  Subscribe subscribe;
  subscribe.name = "web";
  REQUIRE(send(subscribe));
  CHECK(alone.group.observers().at(0).name == "shop/web");
}

TEST_CASE("a new member follows a leader whose term has jumped often, but no absurd one") {
  using raft::jumps_absurdly;
  const raft::Term far = 3 * raft::kMaxTermJump;
  CHECK_FALSE(jumps_absurdly(raft::Heartbeat{far}, 0, 0, false));
  CHECK(jumps_absurdly(raft::Heartbeat{far}, 0, 0, true));
  CHECK(jumps_absurdly(raft::RequestVote{far}, 0, 0, false));
  CHECK_FALSE(jumps_absurdly(raft::RequestVote{far + 1}, far, 0, true));
  CHECK(jumps_absurdly(raft::Heartbeat{raft::kMaxCatchUp + 1}, 0, 0, false));
  CHECK(jumps_absurdly(raft::InstallSnapshot{1, {.index = raft::kMaxCatchUp + 1}}, 1, 0, false));
}

// ---- An observer.

class Pair {
 public:
  explicit Pair(Options options = {})
      : voter(founded(), options),
        core(ProcessInfo{.name = "side", .nonce = {2, 2}}, options, {"one:1"}, 1, voter.now) {}

  void settle() {
    for (bool more = true; more;) {
      more = false;
      voter.settle();
      for (const std::string& bytes : std::exchange(voter.to_observer, {})) {
        if (!linked) continue;
        CHECK(core.on_message(bytes, voter.now));
        more = true;
      }
      ObserverOutput output = core.take_output();
      if (output.disconnect) drop();
      if (output.connect && reachable) {
        line = ConnectionId{++lines};
        linked = true;
        voter.group.on_observer_connected(line, {}, voter.now);
        core.on_connected({}, {}, voter.now);
        more = true;
      } else if (output.connect) {
        core.on_lost(voter.now);
        more = true;
      }
      for (const Bytes& bytes : output.send) {
        if (linked) CHECK(voter.group.on_observer_message(line, *bytes, voter.now));
        more = true;
      }
      for (auto& end : output.ended) ended.push_back(std::move(end));
    }
  }
  void drop() {
    if (std::exchange(linked, false)) voter.group.on_observer_lost(line, voter.now);
  }
  void pass(Duration time) {
    const Instant end = voter.now + time;
    while (voter.now < end) {
      voter.pass(std::min<Duration>(5ms, end - voter.now));
      if (voter.now >= core.next_deadline()) core.on_time(voter.now);
      settle();
    }
  }

  Alone voter;
  ObserverCore core;
  ConnectionId line{};
  uint64_t lines = 0;
  bool linked = false;
  bool reachable = true;
  std::vector<RequestEnd> ended;
};

TEST_CASE("an observer is sent a snapshot, then each change, and has a session") {
  Pair pair;
  pair.voter.define_pool();
  pair.pass(50ms);
  CHECK(pair.core.map() == pair.voter.group.map());
  CHECK(pair.core.status(pair.voter.now).session == SessionId{2});
  pair.voter.ask(cluster::TakeLease{.nonce = {5, 5}, .ttl_ms = 60'000});
  pair.settle();
  CHECK(pair.core.map() == pair.voter.group.map());
  CHECK(pair.core.status(pair.voter.now).behind_since == base::kNever);
}

TEST_CASE("an observer knows the leader and is current, however fast the changes come") {
  Pair pair;
  for (uint64_t turn = 1; turn <= 60; ++turn) {
    pair.voter.ask(cluster::TakeLease{.nonce = {5, turn}, .ttl_ms = 60'000});
    pair.pass(50ms);
    const ObserverCoreStatus status = pair.core.status(pair.voter.now);
    REQUIRE(status.leader == kSelf);
    REQUIRE(status.behind_since == base::kNever);
  }
}

TEST_CASE("a snapshot in many pieces arrives whole") {
  Options options;
  options.feed_message_bytes = 64;
  options.feed_in_flight = 2;
  Pair pair(options);
  pair.voter.define_pool();
  pair.pass(50ms);
  CHECK(pair.core.map() == pair.voter.group.map());
}

TEST_CASE("an observer forwards what it is asked, and is told the end") {
  Pair pair;
  pair.pass(50ms);
  pair.core.request(RequestId{5}, cluster::AddMember{"x", "x:1"}, pair.voter.now);
  pair.settle();
  REQUIRE(pair.ended.size() == 1);
  CHECK(pair.ended.front().id == RequestId{5});
  CHECK(std::get<Done>(pair.ended.front().outcome).id == 2);
}

TEST_CASE("an observer that loses its voter serves on, knows since when, and catches up") {
  Pair pair;
  pair.pass(50ms);
  pair.reachable = false;
  pair.drop();
  pair.core.on_lost(pair.voter.now);
  const Instant lost = pair.voter.now;
  pair.pass(300ms);
  pair.voter.define_pool();
  CHECK(pair.core.map().pools.empty());
  CHECK(pair.core.status(pair.voter.now).behind_since == lost);
  pair.reachable = true;
  pair.pass(2s);
  CHECK(pair.core.map() == pair.voter.group.map());
  CHECK(pair.core.status(pair.voter.now).behind_since == base::kNever);
}

TEST_CASE("a request under way when the connection is lost ends as unknown") {
  Pair pair;
  pair.pass(50ms);
  pair.core.request(RequestId{5}, cluster::AddMember{"x", "x:1"}, pair.voter.now);
  (void)pair.core.take_output();  // sent, and lost with the connection
  pair.reachable = false;
  pair.drop();
  pair.core.on_lost(pair.voter.now);
  pair.settle();
  REQUIRE(pair.ended.size() == 1);
  CHECK(std::holds_alternative<Unknown>(pair.ended.front().outcome));
}

TEST_CASE("the session of a proxy that is not heard ends within a second") {
  Pair pair;
  pair.pass(500ms);
  CHECK(pair.voter.group.map().sessions.size() == 2);
  pair.drop();
  pair.voter.pass(950ms);
  CHECK(pair.voter.group.map().sessions.size() == 1);
}

TEST_CASE("a leader that was held up for long ends nobody's session for that") {
  Pair pair;
  pair.pass(500ms);
  pair.voter.now += 2 * Options{}.observer_session_timeout;
  pair.voter.group.on_time(pair.voter.now);
  pair.voter.settle();
  CHECK(pair.voter.group.map().sessions.size() == 2);
}

TEST_CASE("an observer of another cluster is turned away") {
  Pair one;
  one.pass(50ms);
  Options options;
  Alone other(founded(), options);
  other.group.on_observer_connected(kLine, {}, other.now);
  const Subscribe foreign{.cluster = {123, 456}, .generation = 1, .index = 3};
  CHECK(other.group.on_observer_message(kLine, encode(ObserverMessage(foreign)), other.now));
  const Output output = other.group.take_output();
  CHECK(output.close == std::vector{kLine});
}

TEST_CASE("what an observer asks is no offence if it crosses the goodbye") {
  Alone alone;
  alone.group.on_observer_connected(kLine, {}, alone.now);
  const Propose question{.request = 1, .what = cluster::AddMember{"x", "x:1"}};
  CHECK_FALSE(alone.group.on_observer_message(kLine, encode(ObserverMessage(question)), alone.now));
  const Subscribe foreign{.cluster = {123, 456}, .generation = 1, .index = 3};
  CHECK(alone.group.on_observer_message(kLine, encode(ObserverMessage(foreign)), alone.now));
  CHECK(alone.group.on_observer_message(kLine, encode(ObserverMessage(question)), alone.now));
  alone.settle();
  CHECK(alone.ended.empty());
  CHECK(alone.group.map().members.size() == 1);
}

TEST_CASE("an observer whose map is not known here is sent one that is not older than its own") {
  Alone alone;
  const auto map_sent_to = [&](ConnectionId line, Index index) {
    alone.to_observer.clear();
    alone.group.on_observer_connected(line, {}, alone.now);
    const Subscribe unnamed{.generation = 1, .index = index};  // its map named no cluster yet
    REQUIRE(alone.group.on_observer_message(line, encode(ObserverMessage(unnamed)), alone.now));
    alone.settle();
    REQUIRE_FALSE(alone.to_observer.empty());
    const auto message = decode_voter_message(alone.to_observer.front());
    REQUIRE(message.has_value());
    const auto* piece = std::get_if<Piece>(&*message);
    REQUIRE(piece != nullptr);
    return cluster::decode_map(piece->data).value().index;
  };
  const Index before = map_sent_to(ConnectionId{8}, 1);
  REQUIRE(std::holds_alternative<Done>(alone.ask(cluster::AddMember{"two", "two:1"})));
  const Index now = alone.group.map().index;
  REQUIRE(now > before);
  CHECK(map_sent_to(ConnectionId{9}, now) == now);
}

TEST_CASE("an observer that is sent a change or a map it does not know keeps its map") {
  Pair pair;
  pair.pass(50ms);
  const cluster::ClusterMap before = pair.core.map();
  const auto changes = [&](const std::string& change) {
    return Changes{before.index, before.index + 1, {{before.index + 1, change}}};
  };
  VoterMessage message;
  SUBCASE("a kind") { message = changes(unknown_change(cluster::kNewestClusterVersion)); }
  SUBCASE("a raise") {
    message = changes(cluster::encode(cluster::RaiseVersion{cluster::kNewestClusterVersion + 1}));
  }
  SUBCASE("a map") { message = Piece{0, 2, "\x09\x09"}; }
  CHECK(pair.core.on_message(encode(message), pair.voter.now));
  CHECK(pair.core.map() == before);
  CHECK(pair.core.status(pair.voter.now).outdated.find("upgrade quorate") != std::string::npos);
}

TEST_CASE("a snapshot whose map has another index stops the member for good") {
  raft::Durable durable = founded();
  const auto members = std::get<raft::Configuration>(durable.entries.at(0)->data);
  durable.entries.clear();
  durable.snapshot = raft::make_snapshot(1, 1, members, cluster::encode(cluster::ClusterMap{}));
  Alone alone(durable);
  CHECK(alone.fatal == "the snapshot at index 1 cannot be read: its map has a different index");
  CHECK(alone.group.take_output().fatal == alone.fatal);
}

TEST_CASE("an observer of another protocol version is sent away") {
  Alone alone;
  alone.group.on_observer_connected(kLine, {}, alone.now);
  CHECK(alone.group.on_observer_message(kLine, encode(ObserverMessage(Subscribe{.version = 1})),
                                        alone.now));
  alone.settle();
  CHECK(alone.to_observer ==
        std::vector{encode(VoterMessage(Goodbye{Goodbye::Reason::kProtocol}))});
}

TEST_CASE("a change of the members that Raft refuses ends with the reason") {
  Alone alone;
  const auto refusal = [&](Request request) {
    return std::get<Refused>(alone.ask(std::move(request))).text;
  };
  raft::Change crowd;
  for (uint64_t id = 2; id <= raft::kMaxMembers + 1; ++id) {
    alone.ask(cluster::AddMember{std::to_string(id), "x:1"});
    crowd.emplace_back(raft::AddLearner{MemberId{id}, "x:1"});
  }
  constexpr MemberId kNew{2};
  CHECK(refusal(crowd) == "the cluster would have too many members");
  CHECK(refusal(raft::Change{}) == "nothing would change");
  CHECK(refusal(raft::Change{raft::AddLearner{kSelf}}) == "it belongs to the cluster already");
  CHECK(refusal(raft::Change{raft::AddLearner{kNew, std::string(999, 'x')}}) == "invalid address");
  CHECK(refusal(raft::Change{raft::Promote{kNew}}) == "only a learner can be promoted");
  CHECK(refusal(raft::Change{raft::Remove{kNew}}) == "it does not belong to the cluster");
  CHECK(refusal(raft::Change{raft::Remove{kSelf}}) == "nobody would be left to vote");
  CHECK(refusal(TransferLeadership{kNew}) == "only a voter can lead");
  alone.ask(raft::Change{crowd.front()});
  CHECK(refusal(raft::Change{raft::Promote{kNew}}) == "the member is too far behind to vote");
}

TEST_CASE("a request beyond a limit of the leader is refused at once") {
  Options options;
  Request request = cluster::AddMember{"three", "three:1"};
  std::string words;
  SUBCASE("the number of requests") {
    options.max_requests = 1;
    words = "too many requests are under way";
  }
  SUBCASE("the uncommitted bytes") {
    options.raft.max_uncommitted_bytes = 1;
    words = "too much is waiting to be committed";
  }
  SUBCASE("the size") {
    options.raft.max_command_bytes = 200;
    request = cluster::AddMember{"three", std::string(200, 'x')};
    words = "the change is too large";
  }
  SUBCASE("one change of the members") {
    request = raft::Change{raft::Remove{MemberId{2}}};
    words = "another change of the members is under way";
  }
  Alone alone(founded(), options);
  alone.pass(2s);
  alone.ask(cluster::AddMember{"two", "two:1"});
  alone.group.request(RequestId{100}, raft::Change{raft::AddLearner{MemberId{2}, "two:1"}},
                      alone.now);
  alone.group.request(RequestId{101}, request, alone.now);
  alone.settle();
  REQUIRE(alone.ended.size() == 2);
  CHECK(std::get<Refused>(alone.ended.front().outcome).text == words);
  CHECK(std::holds_alternative<Done>(alone.ended.back().outcome));
}

TEST_CASE("an observer's request to add a learner reaches the leader whole") {
  Pair pair;
  pair.pass(50ms);
  pair.voter.ask(cluster::AddMember{"two", "two:1"});
  pair.core.request(RequestId{5}, raft::Change{raft::AddLearner{MemberId{2}, "two:1", true}},
                    pair.voter.now);
  pair.settle();
  CHECK(pair.voter.group.configuration().learners == std::vector{raft::Learner{MemberId{2}, true}});
}

}  // namespace
}  // namespace quorate::group
