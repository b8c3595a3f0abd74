#include "proxy/relay/shared/connection_settings.h"

#include <tuple>

#include "backends/tls/profile.h"

namespace quorate::relay {

namespace {

/// The scope of the tickets changes with the content of `ca`.
auto demands_of(const tls::Profile& profile) {
  const tls::Material& options = profile.options();
  return std::tie(profile.ticket_scope(), options.verify, options.server_name, options.min_version,
                  options.ciphers);
}

}  // namespace

bool needs_new_connections(const BackendPlan& before, const BackendPlan& after) {
  if (before.user != after.user || before.password != after.password ||
      before.says_readonly != after.says_readonly || before.tls != after.tls) {
    return true;
  }
  return before.tls.profile != nullptr && after.tls.profile != nullptr &&
         demands_of(*before.tls.profile) != demands_of(*after.tls.profile);
}

}  // namespace quorate::relay
