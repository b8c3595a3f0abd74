// The orders of POST /api/v1/drill.
#include "proxy/drill/api/order.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace quorate::drill {
namespace {

/// Returns the objection to a fault of one second with these fields, or "none".
std::string objection_to_fields(const std::string& fields) {
  const auto order =
      parse_order(R"({"do":"fault","number":3,"fault":{"length_ms":1000,)" + fields + "}}");
  if (!order) return order.error();
  const Targets targets{.backends = {"cache:1", "store:1"},
                        .zones = {"east"},
                        .proxies = {"a", "b"},
                        .replicas = {{"store:1", "east", "store"}}};
  return objection_to(order.value().fault, targets).value_or("none");
}

TEST_CASE("the sender of a fault chooses neither its drill nor its end") {
  const auto order = parse_order(R"({"do":"fault","number":3,"fault":
      {"kind":"dead","zone":"east","length_ms":5,"drill":9,"ends_ms":99}})");
  REQUIRE(order.ok());
  CHECK(order.value().fault.drill == 3);
  CHECK(order.value().fault.ends_ms == 0);
}

TEST_CASE("a name may be in any language, but has no control characters") {
  CHECK(parse_order(R"({"do":"stop","by":"Jürgen ©"})").value().by == "Jürgen ©");
  CHECK(parse_order(R"({"do":"stop"})").value().by == "an operator");
  CHECK_FALSE(parse_order(R"({"do":"stop","by":"a\nb"})").ok());
  CHECK_FALSE(parse_order(R"({"do":"stop","by":"a\u009b2J"})").ok());
}

TEST_CASE("a fault that the proxies cannot imitate is refused with the reason") {
  const std::pair<const char*, const char*> cases[] = {
      {R"("kind":"dead","backends":["cache:1"],"clients":0.5)", "none"},
      {R"("kind":"slow","zone":"east","delay_ms":1)", "none"},
      {R"("kind":"dead","side_a":["a"],"side_b":["b"])", "none"},
      {R"("kind":"dead","side_a":["a"],"side_b":["c"])", "there is no proxy \"c\""},
      {R"("kind":"dead","backends":["\u001b"])", "invalid backend"},
      {R"("kind":"dead","zone":"east","proxies":["a"])", "one target"},
      {R"("kind":"slow","proxies":["a"],"delay_ms":1)", "only backends can be slow"},
      {R"("kind":"slow","backends":["cache:1"])", "needs a delay"},
      {R"("kind":"flaky","backends":["cache:1"])", "would change nothing"},
      {R"("kind":"dead","zone":"east","clients":0.5)", "the quorum pool store"},
      {R"("kind":"dead","side_a":["a"],"side_b":["b"],"clients":0.5)", "for a cut"}};
  for (const auto& [fields, expected] : cases) {
    const std::string objection = objection_to_fields(fields);
    CHECK_MESSAGE(objection.find(expected) != std::string::npos, objection);
  }
}

}  // namespace
}  // namespace quorate::drill
