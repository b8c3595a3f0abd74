// RESP2 replies as the reader of hiredis understands them. The canaries and `check --online` use
// it, so that they do not check quorate with quorate's own parser. Pure.
//
// hiredis' own reply objects are not used, because they are allocated by the count that an array
// announces. hiredis 0.14 refuses more than 8 levels of arrays, which is too few for a backup.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "backends/wire/resp_tree.h"
#include "consensus/base/result.h"

namespace quorate::wire {

/// Returns the size of the first reply in `bytes`, 0 if it is incomplete, or hiredis' error.
base::Result<size_t, std::string> hiredis_reply_size(std::string_view bytes);

/// Returns nullopt unless `bytes` is exactly one reply of at most 2^20 elements.
std::optional<RespTree> parse_with_hiredis(std::string_view bytes);

}  // namespace quorate::wire
