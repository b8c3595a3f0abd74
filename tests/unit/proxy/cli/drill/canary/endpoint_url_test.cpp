#include "proxy/cli/drill/canary/endpoint_url.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::canaries {
namespace {

TEST_CASE("endpoint URL: it has the forms that Redis clients know") {
  const EndpointUrl full = parse_endpoint_url("redis://ops:p%40ss:/@x@[::1]:7000/3").value();
  CHECK(full.user == "ops");
  CHECK(full.password == "p@ss:/@x");
  CHECK(full.addresses.at(0).text() == "[::1]:7000");
  CHECK(full.database == 3);
  CHECK(parse_endpoint_url("redis://word%@host").value().password == "word%");
  CHECK(parse_endpoint_url("redis://host/").value().addresses.at(0).port == 6379);
  CHECK(parse_endpoint_url("memcached://host").value().protocol == cluster::Protocol::kMemcached);

  const EndpointUrl watched = parse_endpoint_url("redis+sentinel://:word@a,b:1/main/2").value();
  CHECK(watched.addresses.at(0).text() == "a:26379");
  CHECK(watched.addresses.at(1).text() == "b:1");
  CHECK(watched.sentinel_name == "main");
  CHECK(watched.database == 2);
}

TEST_CASE("endpoint URL: the scheme says whether the endpoint has TLS") {
  for (const char* url : {"rediss://host", "rediss+sentinel://host/main", "memcached+tls://host"}) {
    const EndpointUrl parsed = parse_endpoint_url(url).value();
    CHECK(parsed.has_tls);
    CHECK(parsed.addresses.at(0).host == "host");
  }
  CHECK_FALSE(parse_endpoint_url("redis://host").value().has_tls);
}

TEST_CASE("endpoint URL: an error does not repeat the password") {
  for (const char* url : {"", "redis", "hunter2", "http://:hunter2@host", "rediss", "redis://",
                          "redis://:hunter2@", "redis://user:hunter2", "redis://host/hunter2",
                          "redis+sentinel://:hunter2@host", "memcached://a:1,b:2"}) {
    CAPTURE(url);
    const auto parsed = parse_endpoint_url(url);
    REQUIRE_FALSE(parsed.ok());
    CHECK(parsed.error().find("hunter2") == std::string::npos);
  }
}

}  // namespace
}  // namespace quorate::canaries
