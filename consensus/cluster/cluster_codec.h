// Encodes changes and maps for the log, for snapshots and for observers.
//
// External bytes are validated here. apply() may rely on a decoded value being well-formed, and on
// a decoded map being within the limits of cluster_map.h. Each encoding begins with its version.
#pragma once

#include <string>
#include <string_view>

#include "consensus/base/decode_error.h"
#include "consensus/base/result.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {

inline constexpr uint16_t kChangeVersion = 1;
inline constexpr uint16_t kMapVersion = 3;

using base::DecodeError;

std::string encode(const Change& change);
base::Result<Change, DecodeError> decode_change(std::string_view bytes);

std::string encode(const ClusterMap& map);
base::Result<ClusterMap, DecodeError> decode_map(std::string_view bytes);

}  // namespace quorate::cluster
