// The requests of POST /api/v1/drill.
#include "proxy/drill/api/drill_request.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace quorate::drill {
namespace {

/// Returns the refusal to a fault of one second with these fields, or "none".
std::string refusal_for_fields(const std::string& fields) {
  const auto request =
      parse_request(R"({"do":"fault","number":3,"fault":{"length_ms":1000,)" + fields + "}}");
  if (!request) return request.error();
  const Targets targets{.backends = {"cache:1", "store:1"},
                        .zones = {"east"},
                        .proxies = {"a", "b"},
                        .replicas = {{"store:1", "east", "store"}}};
  return refusal_for(request.value().fault, targets).value_or("none");
}

TEST_CASE("the sender of a fault chooses neither its drill nor its end") {
  const auto request = parse_request(R"({"do":"fault","number":3,"fault":
      {"kind":"dead","zone":"east","length_ms":5,"drill":9,"ends_ms":99}})");
  REQUIRE(request.ok());
  CHECK(request.value().fault.drill == 3);
  CHECK(request.value().fault.ends_ms == 0);
}

TEST_CASE("the proxy reads a request as the command line has written it") {
  for (const std::string body :
       {R"({"do":"begin","id":"i","title":"t","by":"b","length_ms":5})",
        R"({"do":"alive","number":3})", R"({"do":"stop","by":"b"})",
        R"({"do":"fault","number":3,"fault":{"drill":3,"kind":"slow","delay_ms":2,"failing":0.0,)"
        R"("clients":1.0,"backends":[],"zone":"east","proxies":[],"side_a":[],"side_b":[],)"
        R"("length_ms":5,"ends_ms":0}})"}) {
    CHECK(encode(parse_request(body).value()) == body);
  }
}

TEST_CASE("a field of a wrong type is refused, also if it is optional") {
  CHECK_FALSE(parse_request(R"({"do":"stop","by":5})").ok());
  CHECK_FALSE(parse_request(R"({"do":"lift","number":18446744073709551615})").ok());
}

TEST_CASE("a name may be in any language, but has no control characters") {
  CHECK(parse_request(R"({"do":"stop","by":"Jürgen ©"})").value().by == "Jürgen ©");
  CHECK(parse_request(R"({"do":"stop"})").value().by == "an operator");
  CHECK_FALSE(parse_request(R"({"do":"stop","by":"a\nb"})").ok());
  CHECK_FALSE(parse_request(R"({"do":"stop","by":"a\u009b2J"})").ok());
}

TEST_CASE("a fault that the proxies cannot inject is refused with the reason") {
  const std::pair<const char*, const char*> cases[] = {
      {R"("kind":"dead","backends":["cache:1"],"clients":0.5)", "none"},
      {R"("kind":"slow","zone":"east","delay_ms":1)", "none"},
      {R"("kind":"dead","side_a":["a"],"side_b":["b"])", "none"},
      {R"("kind":"dead","side_a":["a"],"side_b":["c"])", "there is no proxy \"c\""},
      {R"("kind":"dead","backends":["\u001b"])", "invalid backend"},
      {R"("kind":"dead","zone":"east","proxies":["a"])", "one target"},
      {R"("kind":"slow","proxies":["a"],"delay_ms":1)", "only backends can be slow"},
      {R"("kind":"corrupt","backends":["cache:1"])", "cache:1 is none"},
      {R"("kind":"rollback","zone":"east")", "need backends"},
      {R"("kind":"slow","backends":["cache:1"])", "needs a delay"},
      {R"("kind":"flaky","backends":["cache:1"])", "would change nothing"},
      {R"("kind":"dead","zone":"east","clients":0.5)", "the pool store"},
      {R"("kind":"dead","side_a":["a"],"side_b":["b"],"clients":0.5)", "for a cut"}};
  for (const auto& [fields, expected] : cases) {
    const std::string refusal = refusal_for_fields(fields);
    CHECK_MESSAGE(refusal.find(expected) != std::string::npos, refusal);
  }
}

}  // namespace
}  // namespace quorate::drill
