// Makes a tls::Profile from each [tls.NAME] and its files, and hands it to the keys that name it.
// This step reports what is wrong inside a profile; tls_checks.h reports a wrong use.
#pragma once

#include <string_view>

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"

namespace quorate::config {

/// Returns nullptr if there is no such profile.
const TlsSettings* find_profile(const Settings& settings, std::string_view name);

/// Returns true if a listener with this Choice refuses a client without a certificate.
bool requires_certificate(const Settings& settings, const tls::Choice& listener);

/// Sets each TlsSettings::loaded. Its Profile is null after an error, and if `environment` reads no
/// certificates. A relative path starts from the folder of `file_name`.
void make_profiles(Settings& settings, std::string_view file_name, const Environment& environment,
                   const Locations& locations, Findings& findings);

/// Completes every Choice of `settings` from its name, and copies it to the addresses of the pools
/// and of the admin port.
void assign_profiles(Settings& settings);

}  // namespace quorate::config
