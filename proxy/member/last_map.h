// LastMap: saves the last agreed map in the data directory, so that a proxy can start and serve
// while no voter is reachable.
//
//   on_map ──► keep() ──► a second later, in libuv's thread pool: write a new file, sync, rename
//
// Quorum pools are not served from the file, because only the group knows a slot's owner. The file
// is only a cache: if it is missing or damaged, the proxy starts without a map.
#pragma once

#include <uv.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/common/timer.h"

namespace quorate::member {

inline constexpr std::string_view kLastMapFile = "last-map";

class LastMap {
 public:
  /// Creates `folder` if it is missing. No other proxy may use the folder.
  LastMap(uv_loop_t* loop, const std::string& folder);
  ~LastMap();
  LastMap(const LastMap&) = delete;
  LastMap& operator=(const LastMap&) = delete;

  /// Returns nullptr if the file is missing or unusable. Logs an unusable file.
  std::shared_ptr<const cluster::ClusterMap> read();
  /// Returns false if `map` is older than the map from read(). A restarted voter replays its log,
  /// and so publishes old maps again.
  bool is_news(const cluster::ClusterMap& map) const;
  /// Saves the latest map, at most once a second. Skips a map with unchanged pools and backends.
  void keep(std::shared_ptr<const cluster::ClusterMap> map);
  /// Starts the pending write. The loop must keep running until the handles are closed.
  void close();

 private:
  void begin_write();
  void end_write(const std::optional<std::string>& problem);

  uv_loop_t* loop_;
  const std::string file_;
  std::shared_ptr<const cluster::ClusterMap> read_;
  std::shared_ptr<const cluster::ClusterMap> kept_;  ///< the map that is written or being written
  std::shared_ptr<const cluster::ClusterMap> pending_;
  bool writing_ = false;
  std::optional<std::string> logged_problem_;  ///< the problem that was logged last
  common::Timer timer_;
};

// The file has one line with the version and the hexadecimal CRC-32C of the rest. The map follows
// in the encoding of cluster_codec.h.

std::string last_map_file(const cluster::ClusterMap& map);
/// Returns the map, or an error message.
base::Result<cluster::ClusterMap, std::string> parse_last_map(std::string_view file);

}  // namespace quorate::member
