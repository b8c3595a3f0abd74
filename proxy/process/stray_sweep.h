// Lists the keys of one server, counts its strays (strays.h), and deletes them if that is ordered.
//
// It blocks, on connections of its own, so it runs on no event loop. Redis is asked by SCAN and
// UNLINK, one command at a time; memcached by "lru_crawler metadump" and "delete".
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "consensus/base/time.h"
#include "proxy/process/strays.h"

namespace quorate::process {

struct SweepOrder {
  cluster::Protocol protocol{};
  bool deletes = false;
  uint64_t most_keys = UINT64_MAX;  ///< the sweep ends after about this many
  base::Duration timeout{};         ///< of each answer
  /// Returns why the sweep must end now, or an empty text. Called before each deletion, too.
  std::function<std::string()> interruption;
};

struct SweptServer {
  std::string label;
  StrayCount counts;
  bool is_partial = false;  ///< it has more keys than `most_keys`
  std::string problem;      ///< why the sweep failed; `counts` says how far it came
};

SweptServer sweep_strays(const StrayFinder& finder, const SweepOrder& order);

}  // namespace quorate::process
