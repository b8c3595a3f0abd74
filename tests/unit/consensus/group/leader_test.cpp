// What the leader of three voters does by itself: ejections, transfers of its role, and owners.
#include <doctest/doctest.h>

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/group/group.h"
#include "consensus/group/messages.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

constexpr MemberId kMembers[] = {MemberId{1}, MemberId{2}, MemberId{3}};

/// Three voters without network or disk delay. Simultaneous probes have the same result.
class Three {
 public:
  Three() {
    raft::Configuration three;
    for (const MemberId id : kMembers) {
      three.voters.push_back(id);
      three.addresses[id] = "voter-" + std::to_string(raft::number(id)) + ":1";
    }
    const raft::Persist order = raft::founding(three);
    const raft::Durable disk{*order.hard_state, nullptr, order.entries};
    for (const MemberId id : kMembers) {
      const ProcessInfo self{.name = three.addresses[id],
                             .address = three.addresses[id],
                             .nonce = {1, raft::number(id)},
                             .coordinator = true};
      groups_[id] = std::make_unique<Group>(id, self, Options{}, disk, raft::number(id), now_);
    }
    pass(2s);
    REQUIRE(leader_.has_value());
  }

  void pass(Duration time) {
    const Instant end = now_ + time;
    for (; now_ < end; now_ += 1ms) {
      for (auto& [id, group] : groups_) group->on_time(now_);
      settle();
    }
  }
  Group& leader() { return *groups_.at(*leader_); }
  Group& member(MemberId id) { return *groups_.at(id); }
  MemberId follower() const { return kMembers[0] == *leader_ ? kMembers[1] : kMembers[0]; }
  void request(Request what) {
    leader().request(RequestId{1}, std::move(what), now_);
    settle();
  }

  std::optional<MemberId> deaf;   ///< receives no messages
  std::optional<MemberId> blind;  ///< its probes fail
  bool answers = true;            ///< the result of every other probe
  int ejections = 0;

 private:
  void settle() {
    for (bool more = true; more;) {
      more = false;
      for (auto& [id, group] : groups_) more |= settle(id, *group);
    }
  }
  bool settle(MemberId id, Group& group) {
    Output output = group.take_output();
    bool more = output.more || output.persist.has_value();
    if (output.persist) group.on_persisted(output.persist->sequence, now_);
    for (const ProbeOrder& order : output.probes) {
      group.on_probe({.probe = order.probe, .answered = answers && id != blind}, now_);
      more = true;
    }
    for (const MemberEnvelope& envelope : output.to_members) {
      if (envelope.to == deaf || id == deaf) continue;
      REQUIRE(groups_.at(envelope.to)->on_message(id, {}, *envelope.bytes, now_));
      more = true;
    }
    if (group.status().leads) leader_ = id;
    if (output.map != nullptr) {
      for (const auto& [serial, backend] : output.map->backends) {
        ejections += backend.state == cluster::BackendState::kEjected;
      }
    }
    return more;
  }

  Instant now_{1s};
  std::map<MemberId, std::unique_ptr<Group>> groups_;
  std::optional<MemberId> leader_;
};

TEST_CASE("what was concluded while the leader was transferring its role is not done later") {
  Three three;
  cluster::PoolSpec spec{.name = "cache", .min_up = 1};
  spec.detection = {.interval_ms = 20, .deadline_ms = 20, .count = 2};
  three.request(cluster::DefinePool{
      .spec = spec,
      .backends = {{.name = "a", .address = "a:1"}, {.name = "b", .address = "b:1"}}});
  three.pass(500ms);
  REQUIRE(three.leader().map().backends.size() == 2);

  // The transfer hangs, because its target is cut off. Meanwhile the backends fail and recover.
  three.deaf = three.follower();
  three.request(TransferLeadership{three.follower()});
  three.answers = false;
  three.pass(80ms);
  three.answers = true;
  three.pass(1s);
  CHECK(three.leader().status().leads);
  CHECK(three.ejections == 0);

  // Without a transfer in progress, the leader does eject failed backends.
  three.answers = false;
  three.pass(300ms);
  CHECK(three.ejections > 0);
}

TEST_CASE("a leader that alone misses the server of a shard hands its role over") {
  Three three;
  three.request(cluster::DefinePool{{.name = "p", .consistency = cluster::Consistency::kAsync},
                                    {{.name = "a", .address = "a:1"}}});
  three.blind = three.leader().leader();
  three.pass(2s);
  CHECK(three.leader().leader() != three.blind);
  CHECK(three.leader().status().leads);
  CHECK(three.ejections == 0);
}

TEST_CASE("a voter that misses the servers of a quorum pool loses its slots") {
  Three three;
  three.request(cluster::pool_of(3));
  three.blind = three.follower();
  three.pass(2s);
  CHECK(store(three.leader().map()).excluded_owners ==
        std::vector{three.member(*three.blind).session()});
}

TEST_CASE("a voter learns that it was removed") {
  Three three;
  Group& follower = three.member(three.follower());
  three.request(raft::Change{raft::Remove{three.follower()}});
  three.pass(100ms);
  CHECK(follower.status().removed);
}

}  // namespace
}  // namespace quorate::group
