// Changes and maps as bytes: for the log, for snapshots, and for what observers are sent.
//
// Bytes from outside are judged here: what decodes is well-formed and within the bounds of
// cluster_map.h, so apply() may rely on it. Each begins with the version of its format.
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
