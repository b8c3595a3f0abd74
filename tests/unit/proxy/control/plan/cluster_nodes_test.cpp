#include "proxy/control/plan/cluster_nodes.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "proxy/config/address.h"

namespace quorate::control {
namespace {

struct Advertiser {
  Advertiser() { pool.emulate_cluster = true; }
  std::string address(const std::string& peer, const std::vector<std::string>& listen) {
    cluster.listen = config::parse_address(peer).value();
    pool.listen.clear();
    for (const std::string& one : listen) pool.listen.push_back(config::parse_address(one).value());
    const auto found = advertised_address(cluster, pool);
    return found ? found->text() : "";
  }

  config::ClusterSettings cluster;
  config::PoolSettings pool;
};

TEST_CASE("a member advertises only an address that the clients of other members can use") {
  Advertiser it;
  CHECK(it.address("10.0.0.1:7400", {"unix:/a", "127.0.0.1:1", "10.1.0.1:2"}) == "10.1.0.1:2");
  CHECK(it.address("10.0.0.1:7400", {"0.0.0.0:1"}) == "10.0.0.1:1");
  CHECK(it.address("10.0.0.1:7400", {"127.0.0.1:1"}).empty());
  CHECK(it.address("10.0.0.1:7400", {"unix:/a"}).empty());
  CHECK(it.address("127.0.0.1:7400", {"127.0.0.1:1"}) == "127.0.0.1:1");
  it.pool.advertise = config::parse_address("a.example.com:9").value();
  CHECK(it.address("10.0.0.1:7400", {"127.0.0.1:1"}) == "a.example.com:9");
  it.pool.emulate_cluster = false;
  CHECK(it.address("10.0.0.1:7400", {"0.0.0.0:1"}).empty());
}

}  // namespace
}  // namespace quorate::control
