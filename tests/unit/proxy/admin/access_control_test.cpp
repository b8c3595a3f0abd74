// The admin port on a network address, which integration tests do not listen on.
#include "proxy/admin/access_control.h"

#include <doctest/doctest.h>

#include "proxy/admin/token.h"

namespace quorate::admin {

TEST_CASE("Prometheus reaches a port on the network by any name, until names are listed") {
  config::AdminSettings settings{.listen = config::Address{"0.0.0.0", 9180}};
  AccessControl access(settings);
  const auto accepts = [&](const char* path, const char* host) {
    return access.accepts_host({.method = "GET", .path = path, .headers = {{"host", host}}});
  };
  CHECK(accepts("/metrics", "quorate.svc:9180"));
  CHECK_FALSE(accepts("/api/v1/status", "quorate.svc:9180"));
  settings.hosts = {"quorate.svc"};
  CHECK(accepts("/metrics", "quorate.svc:9180"));
  CHECK_FALSE(accepts("/metrics", "other:9180"));
}

TEST_CASE("a signature holds for its own request, and for five minutes around its time") {
  const std::string token(32, 't');
  const config::AdminSettings settings{
      .operators_with_roles = {{"agent", config::OperatorRole::kDrain, token}}};
  AccessControl access(settings);
  const HttpRequest request{
      .method = "POST",
      .path = "/a",
      .query = "b",
      .headers = {{"authorization", signed_authorization(token, 1000, "POST /a?b", "c")}},
      .body = "c"};
  for (const uint64_t now : {699U, 700U, 1300U, 1301U})
    CHECK(access.authenticate(request, "own", now).has_value() == (now >= 700 && now <= 1300));
  for (const auto part :
       {&HttpRequest::method, &HttpRequest::path, &HttpRequest::query, &HttpRequest::body}) {
    HttpRequest other = request;
    other.*part += "x";
    CHECK_FALSE(access.authenticate(other, "own", 1000).has_value());
  }
  HttpRequest later = request;
  later.headers["authorization"].replace(kSigned.size(), 4, "2000");
  CHECK_FALSE(access.authenticate(later, "own", 2000).has_value());
}

}  // namespace quorate::admin
