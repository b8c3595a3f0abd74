// What the leader does about the data id of a server of a `none` pool (data_mark.h):
//
//   the backend has no id     the map gets the id that the server shows, or a new one. So backends
//                             that share a server have the same id, under whatever addresses
//   the server shows no id    the backend's id is written, and other clusters keep theirs
//   it shows another id       the server is refused. But in data that is known to be the same, a
//                             script has changed the id, and it is written back; unless it is that
//                             of a backend that shares the server, which the map then follows
//   another server shows it   one is a clone, and the newer backend gets a new id
//
// The map has an id before the server does, so that the workers already hide the key. They hide it
// with scripts, so each look runs one, and a backend has an id only while its server allows that.
// Pure; ForgeryWatch does the I/O.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/failover/report.h"
#include "proxy/control/shards/forgery.h"

namespace quorate::control {

/// Returns false while a server of the pool may refuse the scripts that hide the key.
bool writes_data_ids(const cluster::ClusterMap& map, const cluster::Pool& pool);

/// Returns why the server is refused; an empty report if it may have the backend's data.
failover::ServerReport report_of_data_id(const cluster::ClusterMap& map,
                                         const cluster::Backend& backend, const OwnKeys& seen);

struct DataIdScript {
  redis::Pipeline commands{};  ///< one, or none
  uint64_t id = 0;             ///< the backend's id, if the server runs the script
  bool is_repair = false;      ///< a client's script has changed the id
};

/// What the leader remembers of one server between its looks.
class DataIdCheck {
 public:
  void on_look(const cluster::ClusterMap& map, const cluster::Backend& backend, const OwnKeys& seen,
               base::Instant now);
  /// Returns true if `other` has shown the same id in other data, while this data was there. Then
  /// the two are not one server that has restarted between the looks.
  bool is_clone_of(const DataIdCheck& other) const;
  DataIdScript script(const cluster::ClusterMap& map, const cluster::Backend& backend,
                      const OwnKeys& seen, bool is_clone) const;
  /// Each refusal in a row doubles the pause before the next script.
  void on_reply(std::string_view reply);

 private:
  uint64_t shown_id_ = 0;
  bool is_own_id_ = false;  // it is the backend's, so no script has copied it from another server
  std::string data_;
  base::Instant first_look_{};  // at `data_`
  base::Instant last_look_{};
  base::Instant next_script_{};
  base::Duration backoff_{};
};

/// Returns what the map must learn, or nullopt. `id` is that of the script, and `reply` the reply
/// to it; it is empty if there was no script.
std::optional<cluster::NoteUnmarked::DataId> note_of_data_id(const cluster::ClusterMap& map,
                                                             const cluster::Backend& backend,
                                                             const OwnKeys& seen, uint64_t id,
                                                             std::string_view reply);

}  // namespace quorate::control
