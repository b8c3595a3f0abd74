// Finds out what is behind the URL of an endpoint: one server, Sentinels or a Redis Cluster.
#pragma once

#include <memory>
#include <string>

#include "proxy/cli/drill/canary/endpoint_url.h"
#include "proxy/cli/drill/canary/route.h"

namespace quorate::canaries {

/// Returns a route that has reached the endpoint, or why that failed.
base::Result<std::unique_ptr<Route>, std::string> route_to_endpoint(const EndpointUrl& url,
                                                                    base::Duration timeout);

}  // namespace quorate::canaries
