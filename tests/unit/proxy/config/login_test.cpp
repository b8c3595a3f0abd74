// Tests which password each server gets, and the host patterns.
#include "proxy/config/login.h"

#include <doctest/doctest.h>

#include "proxy/config/host_pattern.h"

namespace quorate::config {

TEST_CASE("a password goes to its address and to password_hosts, whatever the name") {
  PoolSettings pool;
  pool.backends = {{.address = {"10.0.0.1", 1}, .name = "a", .password = "one"},
                   {.address = {"10.0.0.1", 1}, .name = "b", .password = "two"},
                   {.address = {"10.0.0.2", 1}, .name = "c"}};
  CHECK(login_for(pool, {"10.0.0.1", 1}, "b").password == "two");
  CHECK(login_for(pool, {"10.0.0.1", 1}, "c").password == "one");
  CHECK(login_for(pool, {"10.0.0.1", 2}, "a").password.empty());
  CHECK(login_for(pool, {"10.0.0.1", 2}, "a").withheld);
  pool.password_hosts = {"10.0.0.0/24"};
  CHECK(login_for(pool, {"10.0.0.9", 2}, "b").password == "one");
  CHECK(login_for(pool, {"10.0.0.2", 1}, "a").password.empty());
  for (const Discovery discovery : {Discovery::kNone, Discovery::kCluster, Discovery::kSentinel}) {
    pool.discovery = discovery;
    CHECK(login_for(pool, {"10.0.1.1", 1}, "a").password.empty());
  }
  pool.password_hosts.clear();
  CHECK(login_for(pool, {"10.0.1.1", 1}).password == "one");
}

TEST_CASE("a server has the TLS profile of its address, of its DNS name, or else of its pool") {
  PoolSettings pool;
  pool.resolve = Resolve::kAll;
  pool.backend_tls = {"pool"};
  pool.backends = {{.address = {"10.0.0.1", 1, "", {"own"}}, .name = "a", .password = "one"},
                   {.address = {"10.0.0.2", 1}, .name = "b"},
                   {.address = {"db", 1, "", {"dns"}}, .name = "c"}};
  CHECK(with_tls(pool, {"10.0.0.1", 1}).tls.name == "own");
  CHECK(login_for(pool, {"10.0.0.1", 1}).password == "one");
  CHECK_FALSE(with_tls(pool, {"10.0.0.2", 1}).tls);
  CHECK(with_tls(pool, {"10.0.0.3", 1}, "b").tls.name == "pool");
  const tls::Choice resolved = with_tls(pool, {"10.0.0.4", 1}, "c@10.0.0.4").tls;
  CHECK(resolved.name == "dns");
  CHECK(resolved.resolved_from == "db");
}

TEST_CASE("the password of a server with TLS goes to an unlisted server only over TLS") {
  PoolSettings pool;
  pool.backends = {{.address = {"10.0.0.1", 1, "", {"own"}}, .name = "a", .password = "one"}};
  pool.password_hosts = {"10.0.0.0/24"};
  for (const Discovery discovery : {Discovery::kNone, Discovery::kSentinel}) {
    pool.discovery = discovery;
    pool.backend_tls = {};
    CHECK(login_for(pool, {"10.0.0.2", 1}).password.empty());
    CHECK(login_for(pool, {"10.0.0.2", 1}).withheld);
    pool.backend_tls = {"pool"};
    CHECK(login_for(pool, {"10.0.0.2", 1}).password == "one");
  }
}

TEST_CASE("a pool has TLS if its default or one of its servers has a profile") {
  PoolSettings pool;
  pool.backends.resize(2);
  CHECK_FALSE(has_backend_tls(pool));
  pool.backends.back().address.tls = {"own"};
  CHECK(has_backend_tls(pool));
  pool.backends.clear();
  pool.backend_tls = {"all"};
  CHECK(has_backend_tls(pool));
}

TEST_CASE("host patterns match whole labels and whole bits") {
  const std::vector<std::string> patterns{"*.example.com", "db", "10.0.0.0/23", "fd00::/8", "*.9"};
  for (const char* host : {"a.b.Example.com", "DB", "10.0.1.255", "fd12::1"}) {
    CHECK_MESSAGE(matches_host(patterns, host), host);
  }
  for (const char* host :
       {"example.com", "aexample.com", "a.example.com.evil", "evil, a.example.com", "db2",
        "10.0.2.0", "10.0.0.1.evil", "253.0.0.1", "9.9.9.9", ""}) {
    CHECK_MESSAGE(!matches_host(patterns, host), host);
  }
  for (const char* pattern : {"", "a:1", "*a", "*.", "10.0.0.0/33", "10.0.0.0/", "a/8"}) {
    CHECK_MESSAGE(problem_with_host_pattern(pattern).has_value(), pattern);
  }
}

}  // namespace quorate::config
