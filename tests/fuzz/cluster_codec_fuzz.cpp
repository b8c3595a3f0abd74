// Fuzzes the codec of the cluster map and its changes. An input is either refused or well-formed. A
// well-formed value survives encoding and decoding, and is safe to apply.
//
// The first byte selects a map or a change. A change is applied to a map with one item of each
// kind.
#include <cstdint>
#include <string_view>

#include "consensus/base/assert.h"
#include "consensus/cluster/cluster_codec.h"

using namespace quorate;
using namespace quorate::cluster;

namespace {

const ClusterMap& one_of_everything() {
  static const ClusterMap map = [] {
    ClusterMap made;
    const auto must = [&](const Change& change) {
      ASSERT(apply(made, made.index + 1, change).ok());
    };
    must(FoundCluster{{1, 1}});
    must(RaiseVersion{kNewestClusterVersion});
    must(AddMember{"m", "m:1"});
    must(OpenSession{.nonce = {2, 2}, .member = MemberId{1}, .name = "m", .coordinator = true});
    must(DefinePool{.spec = {.name = "cache", .on_eject = OnEject::kSpare},
                    .backends = {{.name = "a", .address = "a:1", .zone = "x"},
                                 {.name = "b", .address = "b:1", .zone = "x"},
                                 {.name = "s", .address = "s:1", .spare = true}}});
    must(DefinePool{.spec = {.name = "store", .consistency = Consistency::kQuorum, .replicas = 3},
                    .backends = {{.name = "a", .address = "a:2"}}});
    must(TakeLease{.nonce = {3, 3}, .ttl_ms = 1});
    must(BeginDrill{.nonce = {4, 4}, .ttl_ms = 1});
    must(BeginFault{.nonce = {5, 5}, .drill = 1, .ttl_ms = 1});
    must(EjectBackend{BackendSerial{1}, Cause::kEvidence, false, {MemberId{1}}});
    must(DefinePool{.spec = {.name = "idle"}, .backends = {{.name = "a", .address = "a:3"}}});
    must(DefinePool{.spec = {.name = "busy"}, .backends = {{.name = "a", .address = "a:4"}}});
    const PoolSerial busy = made.find_pool("busy")->serial;
    must(BeginMigration{
        busy, {{}, {{"a", 1, "a"}}}, {{}, {{"a", 1, "b"}}}, {{.name = "b", .address = "b:4"}}});
    must(ReadyBackend{made.find_backend(busy, "b")->serial, Cause::kOperator, {}});
    must(SetMigrationState{busy, made.pools.at(busy).migration->epoch, MigrationState::kPaused,
                           SessionId{1}, true});
    return made;
  }();
  return map;
}

void try_change(std::string_view bytes) {
  const auto change = decode_change(bytes);
  if (!change) return;
  const std::string again = encode(change.value());
  ASSERT(again == bytes);
  ClusterMap map = one_of_everything();
  const bool allowed = !validate(map, change.value());
  ASSERT(apply(map, map.index + 1, change.value()).ok() == allowed);
  check_invariants(map);
  ASSERT(!describe(map, change.value()).empty());
  ASSERT(decode_map(encode(map)).value() == map);
}

void try_map(std::string_view bytes) {
  const auto map = decode_map(bytes);
  if (!map) return;
  check_invariants(map.value());
  ASSERT(encode(map.value()) == bytes);
  for (const auto& [serial, pool] : map.value().pools) {
    const PoolView view = view_of(map.value(), pool);
    std::vector<ring::RingNode> nodes;
    for (const BackendView& member : view.nodes) nodes.push_back(member.node);
    ASSERT(!problem_with(view.spec, nodes));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  data[0] % 2 == 0 ? try_change(bytes) : try_map(bytes);
  return 0;
}
