#include "proxy/cli/init/proposal.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "consensus/base/random.h"

namespace quorate::cli {

TEST_CASE("a proposal keeps all keys at the only primary, and overwrites only their copies") {
  using enum config::Consistency;
  base::Random random(1);
  int with_keys = 0;
  for (int world = 0; world < 3000; ++world) {
    std::vector<SurveyedServer> servers(1 + random.below(5));
    for (size_t i = 0; i < servers.size(); ++i) {
      const bool is_replica = i > 0 && random.below(2) == 0;
      servers[i] = is_replica
                       ? servers[random.below(i)]
                       : SurveyedServer{{.keys = random.below(2), .replid = std::to_string(i)}};
      servers[i].is_replica = is_replica;
      servers[i].address = {"h", static_cast<uint16_t>(i + 1)};
    }
    std::swap(servers.front(), servers[random.below(servers.size())]);
    const std::optional<config::Consistency> modes[] = {{}, kNone, kAsync, kAll, kQuorum};
    const auto proposal = propose_pool(servers, modes[random.below(5)]);
    if (!proposal) continue;
    const auto& nodes = proposal.value().nodes;
    for (const SurveyedServer& server : servers) {
      if (server.keys == 0) continue;
      ++with_keys;
      const SurveyedServer& primary = nodes.front().front();
      REQUIRE((nodes.size() == 1 && proposal.value().consistency != kQuorum));
      REQUIRE((primary.replid == server.replid && !primary.is_replica));
    }
  }
  CHECK(with_keys > 500);
}

}  // namespace quorate::cli
