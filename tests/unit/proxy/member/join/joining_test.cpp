#include "proxy/member/join/joining.h"

#include <doctest/doctest.h>

#include "proxy/member/identity_file.h"
#include "tests/simulation/raft/simulated_disk.h"

namespace quorate::member {

TEST_CASE("questions and answers survive the wire") {
  const auto registered = decode_question(encode(Question(Register{"d", "10.0.0.4:7400"})));
  REQUIRE(registered.ok());
  CHECK(std::get<Register>(registered.value()).address == "10.0.0.4:7400");
  const auto admit = decode_question(encode(Question(Admit{raft::MemberId{7}, "h:1", false})));
  REQUIRE(admit.ok());
  CHECK(std::get<Admit>(admit.value()).id == raft::MemberId{7});
  CHECK(!std::get<Admit>(admit.value()).joining);
  CHECK(std::holds_alternative<ListMembers>(
      decode_question(encode(Question(ListMembers{}))).value()));

  const Identity identity{raft::MemberId{UINT64_MAX}, {UINT64_MAX, 1}, "d"};
  const auto told = decode_registered(encode_registered(identity));
  REQUIRE(told.ok());
  CHECK(told.value().id == identity.id);
  CHECK(told.value().cluster == identity.cluster);
  CHECK(!decode_admitted(encode_admitted()));

  MemberTable table;
  table.term = 3;
  table.rows.push_back({"a", 1, "h:1", "leader", 9, 0, 0.25});
  table.rows.push_back({"o", 0, "", "observer", {}, {}, {}});
  const auto same = decode_table(encode_table(table));
  REQUIRE(same.ok());
  CHECK(same.value().rows[0].last_contact_seconds == 0.25);
  CHECK(!same.value().rows[1].applied);
}

TEST_CASE("questions and answers have the fields that release 0.3.0 reads") {
  CHECK(encode(Question(Register{"d", "h:1"})) ==
        R"({"op":"register","name":"d","address":"h:1"})");
  CHECK(encode(Question(Admit{raft::MemberId{7}, "h:1", false})) ==
        R"({"op":"admit","id":7,"address":"h:1","joining":false})");
  CHECK(encode(Question(ListMembers{})) == R"({"op":"members"})");
  CHECK(encode(Question(NewServer{"p", "n", "h:1"})) ==
        R"({"op":"login","pool":"p","name":"n","address":"h:1"})");
  CHECK(encode(Question(AskFounder{})) == R"({"op":"founder"})");
  CHECK(encode_registered({raft::MemberId{4}, {1, 2}, "d"}) ==
        R"({"id":4,"name":"d","cluster_high":1,"cluster_low":2})");
  CHECK(encode_founder({.name = "b", .founded_with = {{"a", 5}}}) ==
        R"({"name":"b","has_log":false,"founded_with":{"a":5},"disk":0,"has_searched":false,)"
        R"("mark":"","ignores_marks":false})");
  CHECK(encode_table({3, {{"o", 0, "", "observer", {}, {}, {}}}, 4}) ==
        R"({"term":3,"rules":4,"rules_wait_for":[],"members":[{"name":"o","id":0,"address":"",)"
        R"("state":"observer","applied":null,"behind":null,"last_contact":null,"release":null,)"
        R"("known_rules":null,"zone":""}]})");
}

TEST_CASE("an error in place of an answer is told as it is") {
  CHECK(decode_registered(encode_error("no such luck")).error() == "no such luck");
  CHECK(decode_admitted(encode_error("no such luck")) == "no such luck");
  CHECK(decode_table(encode_error("no such luck")).error() == "no such luck");
}

TEST_CASE("what is no answer is not understood, whatever it is") {
  for (const char* text : {"", "{", "[]", "7", "null", "{}", R"({"id":"x"})", R"({"error":1})",
                           R"({"op":"dance"})", R"({"op":"admit","id":-1})"}) {
    INFO(text);
    CHECK(!decode_question(text).ok());
    CHECK(!decode_registered(text).ok());
    CHECK(decode_admitted(text).has_value());
    CHECK(!decode_table(text).ok());
  }
}

TEST_CASE("who a data directory belongs to is known after the power failed") {
  for (uint64_t seed = 1; seed < 50; ++seed) {
    simulation::SimulatedDisk disk(seed);
    CHECK(!read_identity(disk).value());
    const Identity first{raft::MemberId{4}, {}, "d"};
    REQUIRE(write_identity(disk, first).ok());
    disk.lose_power();
    REQUIRE(read_identity(disk).value());
    CHECK(read_identity(disk).value()->id == first.id);
    // After a crash at any point, the file holds the whole first or the whole second identity.
    disk.crash_after(seed % 6);
    const Identity second{raft::MemberId{4}, {1, 2}, "d"};
    const bool written = write_identity(disk, second).ok();
    disk.lose_power();
    const auto found = read_identity(disk);
    REQUIRE(found.ok());
    REQUIRE(found.value());
    if (written) CHECK(found.value()->cluster == second.cluster);
  }
}

TEST_CASE("a damaged file is an error, not another member") {
  simulation::SimulatedDisk disk(1);
  for (const char* text : {"", "{}", "not json", R"({"version":2,"id":1})",
                           R"({"version":1,"id":0,"cluster_high":0,"cluster_low":0,"name":"a"})"}) {
    REQUIRE(write_identity(disk, {raft::MemberId{1}, {}, "a"}).ok());
    disk.replace(std::string(kIdentityFile), text);
    INFO(text);
    CHECK(!read_identity(disk).ok());
  }
}

}  // namespace quorate::member
