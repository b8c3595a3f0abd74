// The backends of the latest plan, for all threads. A sweep or a migration keeps the plan with
// which it has begun, but may last longer than a password or a certificate.
#pragma once

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::client {

void set_latest_backends(const relay::ServingPlan& plan);
/// Returns `server` with its present login and TLS settings.
relay::BackendPlan with_latest_login(relay::BackendPlan server);

}  // namespace quorate::client
