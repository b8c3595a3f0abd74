#include "proxy/member/join/join_answers.h"

#include <doctest/doctest.h>

#include "consensus/cluster/cluster_change.h"

namespace quorate::member {
namespace {

constexpr raft::MemberId kFirst{1};
constexpr raft::MemberId kSecond{2};

struct TwoVoters {
  raft::Configuration configuration;
  cluster::ClusterMap map;
  bool is_connected = false;

  TwoVoters() {
    configuration.voters = {kFirst, kSecond};
    configuration.addresses = {{kFirst, "h:1"}, {kSecond, "h:2"}};
    cluster::apply(map, 1, configuration);
    apply(cluster::RaiseVersion{cluster::kNewestClusterVersion});
    apply(cluster::DescribeMember{kSecond, "b", "h:2"});
  }
  void apply(const cluster::Change& change) {
    REQUIRE(cluster::apply(map, map.index + 1, change).ok());
  }
  JoinAnswer ask(const Register& question) const {
    return answer_register(question, map, [this](raft::MemberId) { return is_connected; }, "1.0.0");
  }
};

template <class Kind>
bool requests(const JoinAnswer& answer) {
  const auto* first = std::get_if<JoinRequest>(&answer);
  const auto* change = first != nullptr ? std::get_if<cluster::Change>(&first->request) : nullptr;
  return change != nullptr && std::holds_alternative<Kind>(*change);
}

TEST_CASE("a newcomer gets its id from the group, and the same id if it asks again") {
  TwoVoters voters;
  const JoinAnswer first = voters.ask({"c", "h:3"});
  REQUIRE(requests<cluster::AddMember>(first));
  const auto& text_for = std::get<JoinRequest>(first).answer;
  CHECK(decode_registered(text_for(group::Done{9, 3, 0})).value().id == raft::MemberId{3});
  CHECK(!decode_registered(text_for(group::Unknown{})).ok());

  voters.apply(cluster::AddMember{"c", "h:3"});
  const std::string again = std::get<std::string>(voters.ask({"c", "h:3"}));
  CHECK(decode_registered(again).value().id == raft::MemberId{3});
  CHECK(requests<cluster::DescribeMember>(voters.ask({"c", "h:4"})));
}

TEST_CASE("a member without data is removed only at its own address, and only if it is silent") {
  TwoVoters voters;
  CHECK(!decode_registered(std::get<std::string>(voters.ask({"b", "h:9"}))).ok());
  CHECK(requests<cluster::NoteRelease>(voters.ask({"b", "h:2"})));
  voters.apply(cluster::NoteRelease{kSecond, "1.0.0"});
  const JoinRequest step = std::get<JoinRequest>(voters.ask({"b", "h:2"}));
  CHECK(std::holds_alternative<raft::Change>(step.request));
  CHECK(!decode_registered(step.answer(group::Done{9, 2, 0})).ok());

  voters.is_connected = true;
  CHECK(!decode_registered(std::get<std::string>(voters.ask({"b", "h:2"}))).ok());
}

TEST_CASE("only a member of the map is admitted") {
  TwoVoters voters;
  const auto admit = [&](uint64_t id) {
    return answer_admit({raft::MemberId{id}, "h:3"}, voters.map, voters.configuration);
  };
  CHECK(!decode_admitted(std::get<std::string>(admit(2))));
  CHECK(decode_admitted(std::get<std::string>(admit(3))));
  voters.apply(cluster::AddMember{"c", "h:3"});
  CHECK(std::holds_alternative<JoinRequest>(admit(3)));
}

}  // namespace
}  // namespace quorate::member
