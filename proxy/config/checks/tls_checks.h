// The cross-checks between the profiles [tls.NAME] and the keys that name them.
#pragma once

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_tls(const Settings& settings, const Locations& locations, Findings& findings);

}  // namespace quorate::config
