#include "tests/simulation/shards/placement.h"

#include <algorithm>

#include "consensus/base/text.h"

namespace quorate::shard_simulation {

std::string to_text(const Path& path) {
  std::string text = path.appends ? "log" : "snapshot";
  for (size_t i = 0; i < path.size; ++i) {
    const Placement& placement = path.placements.at(i);
    text += ',' + std::to_string(placement.event) + ':' + std::string(placement.traits().name) +
            ':' + std::to_string(placement.server());
  }
  return text;
}

std::optional<Path> parse_path(std::string_view text) {
  const std::string_view files = base::cut_at(text, ',');
  if (files != "log" && files != "snapshot") return std::nullopt;
  Path path{.appends = files == "log"};
  while (!text.empty()) {
    std::string_view part = base::cut_at(text, ',');
    const auto event = base::parse_integer<uint32_t>(base::cut_at(part, ':'));
    const auto* traits =
        std::ranges::find(kFaultTraits, base::cut_at(part, ':'), &FaultTraits::name);
    const size_t server = base::parse_integer<size_t>(part).value_or(kSearchedServers);
    if (!event || traits == kFaultTraits.end() || server >= kSearchedServers ||
        path.size == kMaxPlacements) {
      return std::nullopt;
    }
    const auto kind = static_cast<size_t>(traits - kFaultTraits.begin());
    path.placements.at(path.size++) = {*event,
                                       static_cast<uint8_t>(kind * kSearchedServers + server)};
  }
  return path;
}

}  // namespace quorate::shard_simulation
