// Scene: the state of the playground at one moment. The screen shows a scene, and the keys choose
// their victims from it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "proxy/drill/canary/findings.h"

namespace quorate::cli::playground {

inline constexpr size_t kZones = 3;

/// A proxy, or a server of the replicated pool.
struct Actor {
  bool is_proxy = false;
  std::string name;  ///< "a", or "3"
  size_t zone = 0;   ///< below kZones
  bool runs = true;
  bool counts = true;  ///< a server is in use; a proxy is in touch with the cluster
  bool leads = false;
  bool is_cut_off = false;

  bool is_well() const { return runs && counts && !is_cut_off; }
  std::string title() const { return (is_proxy ? "proxy " : "server ") + name; }
};

struct Scene {
  std::vector<Actor> actors;  ///< in the order of Fleet::processes()
  std::string headline;       ///< the first line of `quorate status`
  std::string state;          ///< "well", "degraded" or "down"; empty if no proxy answers
  bool is_whole = false;      ///< every key of the replicated pool has all its copies
  bool has_drill = false;
  drill::Findings load;
};

inline std::string zone_name(size_t zone) { return "z" + std::to_string(zone + 1); }

}  // namespace quorate::cli::playground
