#include "proxy/config/tls_profiles.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "proxy/config/expiry.h"
#include "proxy/config/reload.h"
#include "tests/unit/proxy/config/world.h"

namespace quorate::config::testing {
namespace {

/// Returns an observer whose only profile is `profile`. `marker` tells two such profiles apart.
Settings observer_with_tls(const std::string& member, const std::string& profile,
                           const std::string& marker) {
  Settings settings = settings_of(
      "[cluster]\nrole = 'observer'\njoin = ['10.0.0.1:1']\nmember = '" + member + "'\ntls = '" +
      profile + "'\n" +
      (profile.empty() ? "" : "[tls." + profile + "]\ncertificate = 'c'\nca = 'ca'\n") +
      "[pool.a]\nprotocol = 'redis'\nlisten = '127.0.0.1:1'\nbackends = ['127.0.0.1:2']\n");
  settings.cluster.tls.resolved_from = marker;
  return settings;
}

}  // namespace

TEST_CASE("each address gets the profile that applies to it") {
  const Settings settings = settings_of(R"(
[tls.front]
certificate = "front.pem"
[tls.back]
[admin]
tls = "front"
[pool.a]
protocol = "redis"
listen = ["127.0.0.1:1", { address = "127.0.0.1:2", tls = "front" }]
backend_tls = "back"
backends = ["h:1", { address = "h:2", tls = "front" }, { address = "h:3", tls = "none" }]
)");
  const PoolSettings& pool = settings.pools[0];
  CHECK(settings.admin.listen.value_or(Address{}).tls.name == "front");
  CHECK(pool.listen[0].tls.name.empty());
  CHECK(pool.listen[1].tls.name == "front");
  CHECK(pool.backends[0].address.tls.name == "back");
  CHECK(pool.backends[1].address.tls.name == "front");
  CHECK(pool.backends[2].address.tls.name.empty());
}

TEST_CASE("a reload gives a member its new profile, but turns its TLS neither on nor off") {
  const Settings running = observer_with_tls("a", "one", "old");
  const auto after = [&](const Settings& wanted) {
    const Settings next = live_settings(running, wanted);
    CHECK(find_profile(next, next.cluster.tls.name) != nullptr);
    return next.cluster.tls.name + " " + next.cluster.tls.resolved_from;
  };
  CHECK(after(observer_with_tls("a", "one", "new")) == "one new");
  CHECK(after(observer_with_tls("a", "two", "new")) == "two new");
  CHECK(after(observer_with_tls("b", "one", "new")) == "one old");
  CHECK(after(observer_with_tls("a", "", "new")) == "one old");
  CHECK(live_settings(observer_with_tls("a", "", ""), running).cluster.tls.name.empty());
}

TEST_CASE("an expiry is near from 14 days before, and is told in whole days") {
  using namespace std::chrono_literals;
  const std::chrono::sys_seconds end = std::chrono::sys_days(2030y / 1 / 15);
  const Expiry expiry{"site", "ca", "CN=a", end};
  CHECK(!expiry.is_near(end - kExpiryNotice));
  CHECK(expiry.is_near(end - kExpiryNotice + 1s));
  CHECK(expiry.line(end - 49h) ==
        "tls.site.ca: CN=a expires in 2 days, on 2030-01-15 00:00:00 UTC");
  CHECK(expiry.text(end - 1h) == "CN=a expires in less than a day, on 2030-01-15 00:00:00 UTC");
  CHECK(expiry.text(end + 1s) == "CN=a expired on 2030-01-15 00:00:00 UTC");
}

}  // namespace quorate::config::testing
