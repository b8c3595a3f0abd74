// Game: the running playground. It carries the keys out, and keeps the scene and its story.
//
// The keys k, p and z kill real processes. The key n runs `quorate drill cut`, because a real cut
// needs root.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/child.h"
#include "proxy/cli/drill/canary/canaries.h"
#include "proxy/cli/playground/fleet.h"
#include "proxy/cli/playground/narrator.h"
#include "proxy/cli/playground/onlooker.h"
#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

class Game {
 public:
  /// All arguments must outlive the game. REQUIRES: the fleet is ready.
  Game(Fleet& fleet, Onlooker& onlooker, const Canaries& load);

  /// Ignores a key that has no meaning.
  void press(char key);
  /// Renews the scene.
  void look();

  const Scene& scene() const { return scene_; }
  /// Returns the new lines of the story, each with its time of day.
  std::vector<std::string> take_story();

 private:
  void say(const std::string& text);
  void cut_off(size_t index);
  /// Starts every process that has ended, and stops a drill. Returns false if nothing was away.
  bool bring_all_back();

  Fleet& fleet_;
  Onlooker& onlooker_;
  const Canaries& load_;
  Narrator narrator_;
  Scene scene_;
  size_t blows_ = 0;
  std::optional<Child> drill_;
  std::optional<size_t> cut_off_;  ///< the victim of drill_
  std::vector<std::string> story_;
};

}  // namespace quorate::cli::playground
