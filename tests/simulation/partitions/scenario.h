// Scenario: the faults of one world. The scenarios enumerate every cut of at most two links among
// three voters, an observer and the servers, alone and with one death. An `all` pool has the
// primary s1 and the replica s2. A `quorum` pool has three servers.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::partition_simulation {

enum Node : uint8_t { kA, kB, kC, kObserver, kS1, kS2, kS3, kNobody };
inline constexpr std::array<const char*, kNobody + 1> kNodeNames = {"a",  "b",  "c",  "observer",
                                                                    "s1", "s2", "s3", "nobody"};
inline constexpr std::array kVoters = {kA, kB, kC};
inline constexpr std::array kProxies = {kA, kB, kC, kObserver};

inline std::vector<Node> servers_of(bool is_quorum) {
  return is_quorum ? std::vector{kS1, kS2, kS3} : std::vector{kS1, kS2};
}

/// Members have a connection in each direction. Any other link is one connection, which a cut of
/// either direction stops.
struct Cut {
  Node from;
  Node to;
  bool is_one_way = false;
};

struct Scenario {
  bool is_quorum = false;
  std::vector<Cut> cuts{};
  Node dies = kNobody;
  bool restarts_empty = false;

  bool drops(Node from, Node to) const {
    return std::ranges::any_of(cuts, [&](const Cut& cut) {
      return (cut.from == from && cut.to == to) ||
             (!cut.is_one_way && cut.from == to && cut.to == from);
    });
  }
  std::string text() const {
    std::string text = is_quorum ? "quorum: " : "all: ";
    for (const Cut& cut : cuts) {
      text.append(kNodeNames[cut.from]).append(cut.is_one_way ? " -x " : " x-x ");
      text.append(kNodeNames[cut.to]).append(", ");
    }
    return text + kNodeNames[dies] + (restarts_empty ? " restarts empty" : " dies");
  }
};

/// The servers of a `quorum` pool are alike. So of the scenarios that differ only in the servers'
/// names, one is enough: the one that names the servers in their order.
inline bool names_servers_in_order(const Scenario& scenario) {
  std::vector<Node> named;
  named.reserve(scenario.cuts.size() + 1);
  for (const Cut& cut : scenario.cuts) named.push_back(cut.to);
  named.push_back(scenario.dies);
  int next = kS1;
  return std::ranges::all_of(named, [&](Node node) {
    if (node == next) ++next;
    return node < next || node == kNobody;
  });
}

inline void add_scenarios(bool is_quorum, std::vector<Scenario>& scenarios) {
  std::vector<Cut> cuts;
  if (!is_quorum) cuts.push_back({kS1, kS2});
  for (const Node one : kVoters) {
    cuts.push_back({one, kObserver});
    for (const Node other : kVoters) {
      if (one != other) cuts.push_back({one, other, true});
      if (one < other) cuts.push_back({one, other});
    }
  }
  for (const Node proxy : kProxies) {
    for (const Node server : servers_of(is_quorum)) cuts.push_back({proxy, server});
  }
  std::vector<std::vector<Cut>> sets = {{}};
  for (size_t first = 0; first < cuts.size(); ++first) {
    sets.push_back({cuts[first]});
    for (size_t second = 0; second < first; ++second) sets.push_back({cuts[second], cuts[first]});
  }
  for (const std::vector<Cut>& set : sets) {
    for (const Node dies : {kNobody, kA, kB, kC}) scenarios.push_back({is_quorum, set, dies});
    for (const Node dies : servers_of(is_quorum)) scenarios.push_back({is_quorum, set, dies});
    if (!is_quorum) scenarios.push_back({is_quorum, set, kS1, true});
  }
}

inline std::vector<Scenario> all_scenarios() {
  std::vector<Scenario> scenarios;
  add_scenarios(false, scenarios);
  add_scenarios(true, scenarios);
  std::erase_if(scenarios,
                [](const Scenario& one) { return one.is_quorum && !names_servers_in_order(one); });
  return scenarios;
}

}  // namespace quorate::partition_simulation
