// Tests which connections a fence ends.
#include "backends/redis/connection_names.h"

#include <doctest/doctest.h>

namespace quorate::redis {
namespace {

std::string listed(uint64_t id, const std::string& name, const std::string& rest = "db=0") {
  return "id=" + std::to_string(id) + " addr=10.0.0.1:1 name=" + name + ' ' + rest + '\n';
}

TEST_CASE("a fence ends all connections of a worker, unless one of them shows the view") {
  const std::string clients =
      listed(1, connection_name(10, 4)) + listed(2, connection_name(11, 4)) +
      listed(3, connection_name(10, 5)) + listed(4, connection_name(11, 3)) + listed(5, "") +
      listed(6, "backup");
  CHECK(outdated_connections(clients, 4).empty());
  CHECK(outdated_connections(clients, 5) == std::vector<uint64_t>{2, 4});
  CHECK(outdated_connections(clients, 5, true).size() == 3);
  CHECK(outdated_connections(clients, 6) == std::vector<uint64_t>{1, 2, 3, 4});
}

TEST_CASE("the words of another client neither spare a connection nor end one") {
  const std::string clients = listed(1, connection_name(10, 4)) +
                              listed(2, "", "lib-name=x name=" + connection_name(10, 9)) +
                              listed(3, "", "lib-name=x id=7 name=" + connection_name(11, 1));
  CHECK(outdated_connections(clients, 5) == std::vector<uint64_t>{1});
}

TEST_CASE("a leader ends the connections of earlier leaders, and those that it has given up") {
  const LeaderTerm own{.cluster = 7, .generation = 2, .term = 5};
  const std::string clients =
      listed(1, leader_name({7, 1, 9}, 3)) + listed(2, leader_name({7, 2, 4}, 3)) +
      listed(3, leader_name(own, 2)) + listed(4, leader_name(own, 3)) +
      listed(5, leader_name({7, 2, 6}, 1)) + listed(6, leader_name({7, 3, 1}, 1)) +
      listed(7, leader_name({8, 1, 1}, 1)) + listed(8, connection_name(7, 1));
  const auto is_in_use = [](uint64_t number) { return number == 3; };
  CHECK(earlier_leader_connections(clients, own, is_in_use) == std::vector<uint64_t>{1, 2, 3});
  CHECK(earlier_leader_connections(clients, {.cluster = 7}, is_in_use).size() == 6);
}

}  // namespace
}  // namespace quorate::redis
