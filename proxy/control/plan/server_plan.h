// The part of a BackendPlan that says how to reach the server: the address, TLS and the login.
// Every plan of a real server begins here, so none can lack its TLS.
#pragma once

#include <string_view>

#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// `pool` is from this proxy's file, or nullptr if the file lacks the pool; then the plan has no
/// TLS and no login, and may be used only if Pool::is_plain_text. For `name`, see config/login.h.
relay::BackendPlan server_plan(const config::PoolSettings* pool, const config::Address& address,
                               std::string_view name = {});

/// The same for an address of the cluster's map. An unparsable address becomes a host that never
/// resolves, so connecting fails.
relay::BackendPlan server_plan(const config::PoolSettings* pool, std::string_view address,
                               std::string_view name = {});

}  // namespace quorate::control
