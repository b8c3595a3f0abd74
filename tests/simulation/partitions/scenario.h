// Scenario: the faults of one world. The scenarios enumerate every cut of at most two links among
// three voters, an observer, a primary and its replica, alone and with one death.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::partition_simulation {

enum Node : uint8_t { kA, kB, kC, kObserver, kPrimary, kReplica, kNobody };
inline constexpr std::array<const char*, kNobody + 1> kNodeNames = {
    "a", "b", "c", "observer", "primary", "replica", "nobody"};
inline constexpr std::array kVoters = {kA, kB, kC};
inline constexpr std::array kProxies = {kA, kB, kC, kObserver};
inline constexpr std::array kServers = {kPrimary, kReplica};

/// Members have a connection in each direction. Any other link is one connection, which a cut of
/// either direction stops.
struct Cut {
  Node from;
  Node to;
  bool is_one_way = false;
};

struct Scenario {
  std::vector<Cut> cuts;
  Node dies = kNobody;
  bool restarts_empty = false;

  bool drops(Node from, Node to) const {
    return std::ranges::any_of(cuts, [&](const Cut& cut) {
      return (cut.from == from && cut.to == to) ||
             (!cut.is_one_way && cut.from == to && cut.to == from);
    });
  }
  std::string text() const {
    std::string text;
    for (const Cut& cut : cuts) {
      text.append(kNodeNames[cut.from]).append(cut.is_one_way ? " -x " : " x-x ");
      text.append(kNodeNames[cut.to]).append(", ");
    }
    return text + kNodeNames[dies] + (restarts_empty ? " restarts empty" : " dies");
  }
};

inline std::vector<Scenario> all_scenarios() {
  std::vector<Cut> cuts = {{kPrimary, kReplica}};
  for (const Node one : kVoters) {
    cuts.push_back({one, kObserver});
    for (const Node other : kVoters) {
      if (one != other) cuts.push_back({one, other, true});
      if (one < other) cuts.push_back({one, other});
    }
  }
  for (const Node proxy : kProxies) {
    for (const Node server : kServers) cuts.push_back({proxy, server});
  }
  std::vector<std::vector<Cut>> sets = {{}};
  for (size_t first = 0; first < cuts.size(); ++first) {
    sets.push_back({cuts[first]});
    for (size_t second = 0; second < first; ++second) sets.push_back({cuts[first], cuts[second]});
  }
  std::vector<Scenario> scenarios;
  for (const std::vector<Cut>& set : sets) {
    for (const Node dies : {kNobody, kA, kB, kC, kPrimary, kReplica})
      scenarios.push_back({set, dies});
    scenarios.push_back({set, kPrimary, true});
  }
  return scenarios;
}

}  // namespace quorate::partition_simulation
