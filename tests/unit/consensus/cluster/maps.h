// Initial maps for tests, and helpers that apply changes.
#pragma once

#include <doctest/doctest.h>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {

/// Applies the change and requires success.
inline Applied done(ClusterMap& map, const Change& change) {
  const auto result = apply(map, map.index + 1, change);
  REQUIRE_MESSAGE(result.ok(), (result.ok() ? std::string() : result.error().text));
  check_invariants(map);
  return result.value();
}

/// Returns the kind of the refusal, after checking that the map is unchanged.
inline RefusalKind refused(ClusterMap& map, const Change& change) {
  ClusterMap before = map;
  const auto expected = validate(map, change);
  const auto result = apply(map, map.index + 1, change);
  REQUIRE_FALSE(result.ok());
  REQUIRE(expected.has_value());
  CHECK(expected->kind == result.error().kind);
  before.index = map.index;
  CHECK(before == map);
  return result.error().kind;
}

/// Checks that a proposer gets a refusal with these words.
inline void check_refused(const ClusterMap& map, const Change& change, std::string_view words) {
  const std::string text = refusal_for(map, change).value_or(Refusal{}).text;
  CHECK_MESSAGE(text.find(words) != std::string::npos, "the refusal \"", text, "\" lacks: ", words);
}

/// Returns a map with a pool "cache" of backends a, b, c …, followed by the spares. `zones` has one
/// letter per backend, or '-' for no zone.
inline ClusterMap map_with_pool(OnEject on_eject, const std::string& zones = "---",
                                uint32_t spares = 0, uint32_t min_up = 1) {
  ClusterMap map;
  DefinePool pool;
  pool.spec.name = "cache";
  pool.spec.on_eject = on_eject;
  pool.spec.min_up = min_up;
  for (size_t i = 0; i < zones.size() + spares; ++i) {
    const bool spare = i >= zones.size();
    const std::string name(1, static_cast<char>('a' + i));
    const std::string zone = spare || zones[i] == '-' ? "" : std::string(1, zones[i]);
    pool.backends.push_back(
        {.name = name, .address = name + ":1", .zone = zone, .weight = 1, .spare = spare});
  }
  done(map, pool);
  return map;
}

inline BackendSerial named(const ClusterMap& map, const std::string& name) {
  return map.find_backend(map.pools.begin()->first, name)->serial;
}

inline EjectBackend eject(const ClusterMap& map, const std::string& name,
                          Cause cause = Cause::kEvidence) {
  return {named(map, name), cause, false, {MemberId{1}, MemberId{2}}};
}

inline ReadyBackend ready(const ClusterMap& map, const std::string& name,
                          Cause cause = Cause::kEvidence) {
  return {named(map, name), cause, {MemberId{1}, MemberId{2}}};
}

inline const BackendView& seen(const PoolView& view, const std::string& name) {
  for (const BackendView& member : view.nodes) {
    if (member.node.name == name) return member;
  }
  FAIL("no such backend");
  return view.nodes.front();
}

inline PoolView pool_view(const ClusterMap& map) { return view_of(map, map.pools.begin()->second); }

}  // namespace quorate::cluster
