#include "proxy/common/json_fields.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace quorate::common {

namespace {

enum class Light { kRed, kGreen };
JSON_NAMES(Light, "red", "green")

enum class LampId : uint32_t {};

struct Place {
  int32_t floor = 0;
  std::string room{};
  bool has_lift = false;
};
JSON_FIELDS_OF(Place, self.floor, omit_empty(self.room), only_if(self.floor > 0, self.has_lift))

struct Device {
  LampId id{};

  JSON_FIELDS(id)
};

struct Lamp : Device {
  Light light = Light::kRed;
  OpenEnum<Light> next{};
  std::optional<double> watts{};
  std::optional<Place> place{};
  std::optional<std::optional<bool>> is_on{};
  RawJson extra{};

  JSON_FIELDS(flatten<Device>(*this), named("color", light), omit_empty(next), defaulted(watts),
              flatten(place), omit_empty(is_on), omit_empty(extra))
};

struct House {
  std::vector<Lamp> lamps{};
  std::set<std::string> keys{};
  std::map<std::string, uint64_t> counts{};
  JsonObject<int64_t> times{};

  JSON_FIELDS(defaulted(lamps), omit_empty(at_most_items(2, at_most_bytes(3, keys))),
              omit_empty(at_most_bytes(3, at_most(9, counts))), omit_empty(times))
};

struct Countdown {
  bool is_set = false;
  base::Duration left{};

  JSON_FIELDS(is_set, only_if(is_set, named("left_ms", left)))
};

std::string problem_of_house(const std::string& text) {
  const auto house = read_json<House>(text);
  return house ? "" : house.error();
}

}  // namespace

TEST_CASE("a message is written in the order of its fields, and as it was read") {
  for (const std::string text :
       {R"({"lamps":[]})", R"({"lamps":[{"id":7,"color":"green","watts":null}]})",
        R"({"lamps":[{"id":7,"color":"red","next":"red","watts":1.5,"floor":-1,"is_on":null}]})",
        R"({"lamps":[{"id":7,"color":"red","watts":null,"is_on":false,"extra":{"z":[1],"a":2}}]})",
        R"({"lamps":[{"id":7,"color":"red","watts":null,"floor":1,"has_lift":false}]})",
        R"({"lamps":[],"keys":["a","b"],"counts":{"a":9},"times":{"z":-1,"a":2}})"}) {
    CHECK(write_json(read_json<House>(text).value()) == text);
  }
  CHECK(write_json(Place{.room = "\xff"}, 1) ==
        "{\n \"floor\": 0,\n \"room\": \"\xef\xbf\xbd\"\n}");
}

TEST_CASE("a duration is a number of milliseconds, and a field may depend on a condition") {
  CHECK(write_json(Countdown{true, std::chrono::seconds(2)}) ==
        R"({"is_set":true,"left_ms":2000})");
  CHECK(write_json(Countdown{}) == R"({"is_set":false})");
  CHECK(read_json_loosely<Countdown>(R"({"left_ms":2000})").left == std::chrono::seconds(2));
  CHECK_FALSE(read_json<Countdown>(R"({"is_set":true,"left_ms":-1})").ok());
  CHECK_FALSE(read_json<Countdown>(R"({"is_set":true,"left_ms":9223372036854775807})").ok());
}

TEST_CASE("a reader accepts the fields and the names of a newer release") {
  const Lamp lamp = read_json<Lamp>(R"({"id":1,"color":"red","next":"blue","new":1})").value();
  CHECK(lamp.next.name == "blue");
  CHECK(lamp.next != Light::kRed);
  CHECK(OpenEnum(Light::kGreen) == Light::kGreen);
}

TEST_CASE("a reader names the first field that is missing, has another type or is too large") {
  CHECK(problem_of_house("{") == "the reply is not a JSON object");
  CHECK(problem_of_house(std::string(100'000, '[')) == "the reply is not a JSON object");
  CHECK(problem_of_house(R"({"lamps":{}})") == ".lamps is not a list");
  CHECK(problem_of_house(R"({"lamps":[{}]})") == ".lamps[].id is missing");
  CHECK(problem_of_house(R"({"lamps":[{"id":-1}]})") == ".lamps[].id is not a whole number");
  CHECK(problem_of_house(R"({"lamps":[{"id":4294967296}]})") ==
        ".lamps[].id is not at most 4294967295");
  CHECK(problem_of_house(R"({"lamps":[{"id":1,"color":"blue"}]})") ==
        ".lamps[].color is not one of red, green");
  CHECK(problem_of_house(R"({"lamps":[{"id":1,"color":"red","room":"a"}]})") ==
        ".lamps[].floor is missing");
  CHECK(problem_of_house(R"({"keys":["a","b","c"]})") == ".keys is not a list of at most 2 items");
  CHECK(problem_of_house(R"({"keys":["long"]})") == ".keys[] is not a string of at most 3 bytes");
  CHECK(problem_of_house(R"({"counts":{"a":10}})") == ".counts[] is not at most 9");
  CHECK_FALSE(read_json<House>(R"({"a":1,"b":2})", 1).ok());
}

TEST_CASE("a loose reader keeps what it can read, within the bounds") {
  const auto house = read_json_loosely<House>(
      R"({"lamps":[3,{"color":"blue","watts":"x"}],"keys":[1,"long","b","c"],)"
      R"("counts":{"long":10},"times":{"a":-1,"b":18446744073709551615}})");
  CHECK(write_json(house) == R"({"lamps":[{"id":0,"color":"red","watts":null}],"keys":["b","lon"],)"
                             R"("counts":{"lon":9},"times":{"b":9007199254740992}})");
  CHECK(read_json_loosely<House>("[").lamps.empty());
}

}  // namespace quorate::common
