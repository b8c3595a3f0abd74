#include "proxy/relay/traffic_recorder.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::relay {

TEST_CASE("the client that was hit worst survives a flood of others, and workers add up") {
  link::PoolCounters counters;
  session::Session client({}, 0, link::Flavor::kResp2, 1, {}, counters);
  TrafficRecorder counts;
  counts.renew(1, {});
  const auto fail = [&](const std::string& name) {
    client.own_details().name = name;
    counts.on_command(client, base::Duration::zero(), link::Failure::kUnknown);
  };
  for (int i = 0; i < 3; ++i) fail("worst");
  for (int i = 0; i < 1000; ++i) fail("client " + std::to_string(i));

  RecordedTraffic seen = counts.take().at(0);
  CHECK(seen.unknown() == 1003);
  CHECK(seen.errors() == 0);
  seen += counts.take().at(0);
  REQUIRE(seen.clients.size() == RecordedTraffic::kWorstClients);
  CHECK(seen.clients[0].name == "worst");
  CHECK(seen.clients[0].unknown == 6);
}

}  // namespace quorate::relay
