// A group of several releases: when the cluster version rises, and what happens to a proxy that is
// too old.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "consensus/group/group.h"
#include "consensus/group/messages.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;
using cluster::Program;
using Texts = std::vector<std::string>;

const Program kNewProgram{2, "new"};
const Program kOldProgram{1, "old"};

/// Members 1 to 3 vote; further members are learners. Network and disks have no delay.
class Fleet {
 public:
  /// Starts all members, and makes member 1 the leader.
  explicit Fleet(const std::vector<Program>& programs) : Fleet(programs.size()) {
    for (uint64_t id = 1; id <= programs.size(); ++id) start(id, programs[id - 1]);
    pass(1s);
    lead(1);
  }
  /// Starts no member.
  explicit Fleet(size_t members) {
    options_.version_delay = 2s;
    options_.snapshot_every = 8;
    options_.raft.trailing_entries = 100;
    raft::Configuration founders;
    for (uint64_t id = 1; id <= members; ++id) {
      founders.addresses[MemberId{id}] = "m" + std::to_string(id);
      if (id <= 3) founders.voters.push_back(MemberId{id});
      if (id > 3) founders.learners.push_back({MemberId{id}, false});
    }
    const raft::Persist order = raft::founding(founders);
    for (uint64_t id = 1; id <= members; ++id) {
      nodes_[id].disk = {*order.hard_state, nullptr, order.entries};
    }
  }

  void start(uint64_t id, const Program& program) {
    Node& node = nodes_.at(id);
    const std::string name = "m" + std::to_string(id);
    const ProcessInfo self{
        .name = name, .address = name, .nonce = {id, ++starts_}, .program = program};
    node.program = program;
    node.group = std::make_unique<Group>(MemberId{id}, self, options_, node.disk, starts_, now_);
  }
  void stop(uint64_t id) { nodes_.at(id).group.reset(); }
  void pass(Duration time) {
    for (const Instant end = now_ + time; now_ < end; now_ += 10ms) {
      for (auto& [id, node] : nodes_) {
        if (node.group) node.group->on_time(now_);
      }
      if (observed_at_ != 0) tell(Confirm{});
      settle();
    }
  }
  Outcome ask(uint64_t id, Request what) {
    ended_.reset();
    (*this)[id].request(RequestId{1}, std::move(what), now_);
    settle();
    while (!ended_) pass(10ms);
    return *ended_;
  }
  void lead(uint64_t id) {
    REQUIRE(std::holds_alternative<Done>(ask(id, TransferLeadership{MemberId{id}})));
    pass(300ms);
  }
  void change(uint64_t id, uint64_t times) {
    for (; times > 0; --times) {
      REQUIRE(
          std::holds_alternative<Done>(ask(id, cluster::DescribeMember{MemberId{1}, "m1", "m1"})));
    }
  }
  /// Connects the only observer to a member.
  void observe(uint64_t id, const Program& program) {
    observed_at_ = id;
    (*this)[id].on_observer_connected(ConnectionId{1}, program, now_);
    tell(Subscribe{.name = "side\x1b", .interval = 1s});
  }
  void end_observer() {
    (*this)[std::exchange(observed_at_, 0)].on_observer_lost(ConnectionId{1}, now_);
  }

  Group& operator[](uint64_t id) { return *nodes_.at(id).group; }
  const raft::Durable& disk(uint64_t id) const { return nodes_.at(id).disk; }
  cluster::ClusterVersion cluster_version() { return (*this)[1].map().cluster_version; }

 private:
  struct Node {
    Program program;
    raft::Durable disk;
    std::unique_ptr<Group> group;
  };

  void tell(const ObserverMessage& message) {
    REQUIRE((*this)[observed_at_].on_observer_message(ConnectionId{1}, encode(message), now_));
  }
  void settle() {
    for (bool more = true; more;) {
      more = false;
      for (auto& [id, node] : nodes_) more |= node.group && settle(MemberId{id}, node);
    }
  }
  bool settle(MemberId id, Node& node) {
    Output output = node.group->take_output();
    REQUIRE_FALSE(output.fatal);
    if (output.persist) {
      write(node.disk, *output.persist);
      node.group->on_persisted(output.persist->sequence, now_);
    }
    for (const MemberEnvelope& envelope : output.to_members) {
      Node& to = nodes_.at(raft::number(envelope.to));
      if (to.group) REQUIRE(to.group->on_message(id, node.program, *envelope.bytes, now_));
    }
    for (const RequestEnd& end : output.ended) ended_ = end.outcome;
    return output.more || output.persist || !output.to_members.empty();
  }
  static void write(raft::Durable& disk, const raft::Persist& order) {
    if (order.hard_state) disk.hard_state = *order.hard_state;
    if (order.snapshot != nullptr) disk.snapshot = order.snapshot;
    std::erase_if(disk.entries, [&](const raft::EntryRef& entry) {
      return order.snapshot_replaces_log ||
             (order.snapshot != nullptr && entry->index <= order.snapshot->head.index) ||
             (!order.entries.empty() && entry->index >= order.entries.front()->index);
    });
    disk.entries.insert(disk.entries.end(), order.entries.begin(), order.entries.end());
  }

  Options options_;
  Instant now_{1s};
  std::map<uint64_t, Node> nodes_;
  uint64_t starts_ = 0;
  uint64_t observed_at_ = 0;
  std::optional<Outcome> ended_;
};

TEST_CASE("a new cluster uses the newest version at once, and notes the release of each member") {
  Fleet fleet({kNewProgram, kNewProgram, {2, "newer"}});
  CHECK(fleet.cluster_version() == 2);
  CHECK(fleet[2].map().members.at(MemberId{3}).release == "newer");
}

TEST_CASE("a new cluster has the newest version as soon as its last founder has a map") {
  for (const Duration delay : {0ms, 1000ms, 1070ms, 1140ms}) {
    CAPTURE(delay.count());
    Fleet fleet(3);
    fleet.start(1, kNewProgram);
    fleet.start(2, kNewProgram);
    fleet.pass(delay);
    fleet.start(3, kNewProgram);
    while (!fleet[3].map().cluster) fleet.pass(10ms);
    fleet.stop(3);
    fleet.pass(1s);
    CHECK(fleet.cluster_version() == 2);
  }
}

TEST_CASE("a new leader takes an operator's raise at once") {
  Fleet fleet({kNewProgram, kNewProgram, kOldProgram});
  fleet.start(3, kNewProgram);
  fleet.pass(1200ms);
  REQUIRE(std::holds_alternative<Done>(fleet.ask(2, TransferLeadership{MemberId{2}})));
  CHECK(std::holds_alternative<Done>(fleet.ask(2, cluster::RaiseVersion{2})));
}

TEST_CASE("the version rises a while after the last voter or learner was upgraded") {
  for (const uint64_t last : {3u, 4u}) {
    std::vector<Program> programs(4, kNewProgram);
    programs[last - 1] = kOldProgram;
    Fleet fleet(programs);
    fleet.pass(5s);
    CHECK(fleet.cluster_version() == 1);
    const std::string who =
        "member m" + std::to_string(last) + " (release old with cluster version 1)";
    CHECK(fleet[1].version_waits_for() == Texts{who});
    CHECK(std::get<Refused>(fleet.ask(2, cluster::RaiseVersion{2})).text ==
          "every member must know cluster version 2 first: " + who);
    fleet.start(last, kNewProgram);
    fleet.pass(1500ms);
    CHECK(fleet.cluster_version() == 1);
    fleet.pass(1500ms);
    CHECK(fleet.cluster_version() == 2);
    CHECK(fleet[1].version_waits_for().empty());
  }
}

TEST_CASE("a member that is down or downgraded blocks a raise, whatever it ran before") {
  Fleet fleet({kNewProgram, kNewProgram, kOldProgram});
  fleet.start(3, kNewProgram);
  fleet.pass(500ms);
  fleet.stop(3);
  fleet.pass(5s);
  CHECK(fleet[1].version_waits_for() == Texts{"member m3 (does not answer)"});
  fleet.start(3, kOldProgram);
  fleet.pass(5s);
  CHECK(fleet.cluster_version() == 1);
  fleet.stop(3);
  REQUIRE(std::holds_alternative<Done>(fleet.ask(1, raft::Change{raft::Remove{MemberId{3}}})));
  fleet.pass(3s);
  CHECK(fleet.cluster_version() == 2);
}

TEST_CASE("an old observer of any member blocks a raise, until it leaves or an operator decides") {
  Fleet fleet({kNewProgram, kNewProgram, kOldProgram});
  fleet.observe(2, kOldProgram);
  fleet.start(3, kNewProgram);
  fleet.pass(5s);
  CHECK(fleet.cluster_version() == 1);
  CHECK(fleet[1].version_waits_for() ==
        Texts{"observer side? (release old with cluster version 1)"});
  SUBCASE("it moves to another member") {
    fleet.end_observer();
    fleet.pass(1s);
    fleet.observe(3, kOldProgram);
    fleet.pass(5s);
    CHECK(fleet.cluster_version() == 1);
  }
  SUBCASE("it leaves") {
    fleet.end_observer();
    fleet.pass(3s);
    CHECK(fleet.cluster_version() == 2);
  }
  SUBCASE("an operator decides") {
    CHECK(std::holds_alternative<Done>(fleet.ask(3, cluster::RaiseVersion{2})));
    CHECK(fleet.cluster_version() == 2);
  }
}

TEST_CASE("a request is not sent to a leader that could not read it") {
  Fleet fleet({kOldProgram, kNewProgram, kNewProgram});
  CHECK(std::get<Refused>(fleet.ask(2, cluster::RaiseVersion{2})).text ==
        "every member must know cluster version 2 first: one of the voters runs release old with "
        "cluster version 1");
}

TEST_CASE("a proxy that is too old is refused, unless it is a voter that can go on voting") {
  Fleet fleet(std::vector<Program>(4, kNewProgram));
  CHECK_FALSE(fleet[1].refusal_for(MemberId{2}, kOldProgram));
  CHECK(fleet[1].refusal_for(MemberId{4}, kOldProgram) ==
        "release old with cluster version 1 is too old for this cluster, which uses cluster "
        "version 2: upgrade quorate, or remove max_cluster_version from its file");
  CHECK(fleet[1].refusal_for(MemberId{}, kOldProgram));
  CHECK_FALSE(fleet[1].refusal_for(MemberId{}, kNewProgram));
  CHECK_FALSE(fleet[1].refusal_for(MemberId{}, {3, "future"}));
}

TEST_CASE(
    "an outdated voter keeps the majority, gives way as leader, and catches up when upgraded") {
  Fleet fleet(std::vector<Program>(3, kNewProgram));
  fleet.start(2, kOldProgram);
  fleet.stop(3);
  fleet.pass(2s);
  REQUIRE(fleet[2].outdated());
  CHECK(fleet[2].session() == SessionId{});
  CHECK(fleet[1].map().sessions.size() == 1);
  fleet.change(1, 10);

  REQUIRE(std::holds_alternative<Done>(fleet.ask(1, TransferLeadership{MemberId{2}})));
  fleet.change(1, 1);
  CHECK(fleet[1].status().leads);

  fleet.start(2, kNewProgram);
  fleet.pass(1s);
  CHECK_FALSE(fleet[2].outdated());
  CHECK(fleet[2].map() == fleet[1].map());
}

TEST_CASE("the log of an outdated voter is bounded, and the voter keeps the leader's snapshot") {
  Fleet fleet(std::vector<Program>(3, kNewProgram));
  fleet.start(2, kOldProgram);
  for (int turn = 0; turn < 40; ++turn) {
    fleet.change(1, 10);
    fleet.pass(300ms);
    // One message may bring all entries that the leader has kept.
    REQUIRE(fleet.disk(2).entries.size() <= 8 * 8 + 100 + 8);
  }
  CHECK(fleet.disk(2).snapshot->head.index > 200);
  fleet.start(2, kNewProgram);
  fleet.pass(1s);
  CHECK(fleet[2].map() == fleet[1].map());
}

}  // namespace
}  // namespace quorate::group
