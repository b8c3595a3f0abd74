// Formats /api/v1/slowlog. docs/operating/slow-log.md lists the fields.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the newest `count` entries of the pool, or of all pools if `pool_name` is empty. Keys
/// and clients are left out unless `with_client_data` is set. Other arguments never appear.
std::string slowlog_json(const relay::ServingPlan& plan, const relay::ProcessFacts& facts,
                         std::string_view pool_name, size_t count, bool with_client_data);

}  // namespace quorate::control
