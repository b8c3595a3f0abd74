// Encodes changes and maps for the log, for snapshots and for observers.
//
// External bytes are validated here. apply() may rely on a decoded value being well-formed, and on
// a decoded map being within the limits of cluster_map.h.
//
// Each encoding begins with its cluster version (cluster_version.h): a map with the version that it
// uses, and a change with the oldest version that allows it. So an older release reads everything
// until the raise.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/decode_error.h"
#include "consensus/base/result.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {

using base::DecodeError;

std::string encode(const Change& change);
base::Result<Change, DecodeError> decode_change(std::string_view bytes);

std::string encode(const ClusterMap& map);
base::Result<ClusterMap, DecodeError> decode_map(std::string_view bytes);

/// Returns the message for the operator if `reader` is too old for the encoded map.
std::optional<std::string> too_old_for_map(std::string_view bytes, const Program& reader);

/// Returns the committed change that follows `map`. Returns nullopt for a change that needs a newer
/// version than the map uses: every release refuses it, whether it can decode it or not. Fails with
/// a message for the operator if `reader` must not apply this entry, or any later entry.
base::Result<std::optional<Change>, std::string> read_committed(const ClusterMap& map,
                                                                std::string_view bytes,
                                                                const Program& reader);

}  // namespace quorate::cluster
