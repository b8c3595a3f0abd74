// The admin port on a network address, which integration tests do not listen on.
#include "proxy/admin/access_control.h"

#include <doctest/doctest.h>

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

}  // namespace quorate::admin
