// Reads a Redis server's persistence from its settings.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "consensus/cluster/persistence.h"

namespace quorate::redis {

/// The names to ask CONFIG GET for.
inline constexpr std::string_view kPersistenceSettings[] = {"save", "appendonly", "appendfsync",
                                                            "no-appendfsync-on-rewrite"};

/// `value_of` returns the value of one of kPersistenceSettings, or nullopt if the server has not
/// told it. The result is then kUnknown.
cluster::Persistence persistence_of(
    const std::function<std::optional<std::string_view>(std::string_view name)>& value_of);

}  // namespace quorate::redis
