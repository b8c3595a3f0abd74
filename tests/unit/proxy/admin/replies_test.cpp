#include "proxy/admin/replies.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

namespace quorate::admin {

TEST_CASE("a reply is written as it was read, and the reader names a field that is wrong") {
  auto json = nlohmann::ordered_json::parse(R"({"index": 7, "pools": [{"name": "p", "epoch": 2,
      "hash": "md5", "distribution": "ring", "hash_tag": "", "points": 160,
      "prefixes": [{"prefix": "a:", "pool": "q"}], "members": []}]})");
  CHECK(json_of(read_reply<RingsReply>(json).value()).dump() == json.dump());
  json["of_a_newer_release"] = true;
  json.erase("index");
  CHECK(read_reply<RingsReply>(json).ok());
  json["pools"][0]["epoch"] = -1;
  CHECK(read_reply<RingsReply>(json).error() == ".pools[].epoch is not a whole number");
}

}  // namespace quorate::admin
