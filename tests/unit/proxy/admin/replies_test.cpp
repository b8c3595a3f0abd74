#include "proxy/admin/replies.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::admin {

TEST_CASE("a reply is written as it was read") {
  const std::string json =
      R"({"index":7,"pools":[{"name":"p","epoch":2,"hash":"md5","distribution":"ring",)"
      R"("hash_tag":"","points":160,"prefixes":[{"prefix":"a:","pool":"q"}],"members":[]}]})";
  CHECK(common::write_json(common::read_json<RingsReply>(json).value()) == json);
}

TEST_CASE("a voter votes, whatever the leader remarks about it") {
  for (const char* state : {"leader", "voter", "voter (snapshot)", "voter (outdated)"})
    CHECK(MemberReply{.state = state}.votes());
  for (const char* state : {"learner", "learner (snapshot)", "observer"})
    CHECK_FALSE(MemberReply{.state = state}.votes());
}

TEST_CASE("the states of the replies have the names of the map's states") {
  for (uint8_t i = 0; i <= static_cast<uint8_t>(cluster::BackendState::kRemoved); ++i)
    CHECK(common::json_name(BackendStatus{i}) == to_string(cluster::BackendState{i}));
  for (uint8_t i = 0; i <= static_cast<uint8_t>(cluster::MigrationState::kCancelling); ++i)
    CHECK(common::json_name(MigrationStatus{i}) == to_string(cluster::MigrationState{i}));
  for (uint8_t i = 0; i <= static_cast<uint8_t>(cluster::ReplicaStage::kInSync); ++i)
    CHECK(common::from_json_name<ShardRole>(to_string(cluster::ReplicaStage{i})).has_value());
}

}  // namespace quorate::admin
