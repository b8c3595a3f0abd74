// Controller: the running playground. It handles key presses, and keeps the scene and the event
// log.
//
// The keys k, p and z kill real processes. The key n runs `quorate drill cut`, because a real cut
// needs root. The key l starts and stops the cache-aside load.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/child.h"
#include "proxy/cli/drill/canary/canaries.h"
#include "proxy/cli/playground/cache_aside.h"
#include "proxy/cli/playground/event_formatter.h"
#include "proxy/cli/playground/local_cluster.h"
#include "proxy/cli/playground/scene.h"
#include "proxy/cli/playground/status_poller.h"

namespace quorate::cli::playground {

class Controller {
 public:
  /// All arguments must outlive the controller. REQUIRES: the local cluster is ready.
  Controller(LocalCluster& local_cluster, StatusPoller& poller, const Canaries& load);

  /// Ignores a key that has no meaning.
  void press(char key);
  /// Renews the scene.
  void look();

  const Scene& scene() const { return scene_; }
  /// Returns the new lines of the event log, each with its time of day.
  std::vector<std::string> take_event_log();

 private:
  void say(const std::string& text);
  void toggle_cache_aside();
  void cut_off(size_t index);
  /// Starts every process that has ended, and stops a drill. Returns false if nothing was down.
  bool bring_all_back();

  LocalCluster& local_cluster_;
  StatusPoller& poller_;
  const Canaries& load_;
  EventFormatter formatter_;
  Scene scene_;
  size_t disruptions_ = 0;
  std::optional<Child> drill_;
  std::optional<size_t> cut_off_;    ///< the victim of drill_
  std::optional<CacheAside> plain_;  ///< both run, or neither
  std::optional<CacheAside> leased_;
  std::vector<std::string> event_log_;
};

}  // namespace quorate::cli::playground
