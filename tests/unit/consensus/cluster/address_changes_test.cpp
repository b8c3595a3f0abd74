#include <doctest/doctest.h>

#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// Three voters with the sessions 1 to 3, and a learner with the session 4.
struct AddressVote {
  ClusterMap map = map_with_pool(OnEject::kKeep);

  AddressVote() {
    done(map, FoundCluster{{1, 1}});
    done(map, RaiseVersion{kNewestClusterVersion});
    map.next_member = 5;
    for (uint32_t number = 1; number <= 4; ++number) {
      const MemberId id{number};
      map.members[id] = {.id = id, .role = number < 4 ? MemberRole::kVoter : MemberRole::kLearner};
      done(map, OpenSession{.nonce = {number, 1}, .member = id, .name = "n"});
    }
  }
  const Resolution& resolution() const { return map.backends.at(named(map, "a")).resolution; }
  /// Returns the agreed address.
  std::string vote(uint32_t session, const std::string& expected, const std::string& ip) {
    done(map, VoteForAddresses{SessionId{session}, {{"a:1", expected, ip}}});
    CHECK(decode_map(encode(map)).value() == map);
    return resolution().ip;
  }
};

TEST_CASE("the address of a name changes when a majority votes for the same one") {
  AddressVote cluster;
  CHECK(cluster.vote(1, "", "10.0.0.1").empty());
  CHECK(cluster.vote(1, "", "10.0.0.1").empty());
  CHECK(cluster.vote(2, "", "10.0.0.2").empty());
  CHECK(cluster.vote(3, "", "10.0.0.2") == "10.0.0.2");
  CHECK(cluster.vote(1, "", "10.0.0.1") == "10.0.0.2");
  CHECK(cluster.resolution().votes.empty());
  cluster.vote(1, "10.0.0.2", "::3");
  CHECK(cluster.vote(2, "10.0.0.2", "::3") == "::3");
  CHECK(cluster.resolution().former_ip == "10.0.0.2");
}

TEST_CASE("only the present votes of running voters count, and only for IP addresses") {
  AddressVote cluster;
  cluster.vote(1, "", "10.0.0.1");
  cluster.vote(1, "", "");
  CHECK(cluster.vote(2, "", "10.0.0.1").empty());
  done(cluster.map, EndSession{SessionId{2}});
  CHECK(cluster.vote(3, "", "10.0.0.1").empty());
  for (const uint32_t session : {0U, 2U, 4U})
    refused(cluster.map, VoteForAddresses{SessionId{session}, {{"a:1", "", "10.0.0.1"}}});
  refused(cluster.map, VoteForAddresses{SessionId{1}, {{"a:1", "", "other.example"}}});
}

}  // namespace
}  // namespace quorate::cluster
