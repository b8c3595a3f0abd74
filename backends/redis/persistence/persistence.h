// Reads a Redis server's persistence from its settings.
#pragma once

#include <functional>
#include <string_view>

#include "backends/wire/resp_tree.h"
#include "consensus/cluster/persistence.h"

namespace quorate::redis {

/// Returns the run_id within an Identity::process, which the map may have in its place.
inline std::string_view run_id_of(std::string_view process) {
  return process.substr(0, process.find('+'));
}

/// The names to ask CONFIG GET for.
inline constexpr std::string_view kPersistenceSettings[] = {"save", "appendonly", "appendfsync",
                                                            "no-appendfsync-on-rewrite"};

/// `reply_for` returns the reply to CONFIG GET of the setting with this index. The result is
/// kUnknown, and no further setting is asked for, as soon as a reply has no value.
cluster::Persistence persistence_of(const std::function<wire::RespTree(size_t index)>& reply_for);

}  // namespace quorate::redis
