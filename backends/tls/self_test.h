// The self-test of the record layer against the OpenSSL that this process has loaded.
//
// Records takes over from OpenSSL with sequence numbers that a debugging callback has counted
// (handshake.cpp). If another release of the library called that callback differently, a record
// could repeat a nonce. So each version first shakes hands with OpenSSL's own record layer in
// memory, in both roles, with a resumption and with each cipher, and exchanges data both ways.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "backends/tls/profile.h"

namespace quorate::tls {

/// Returns nullptr if the library cannot make that profile.
using MakeProfile = std::function<std::shared_ptr<const Profile>(const Material&)>;

/// Returns what has failed, or nullopt. A suite whose handshake the library refuses is left
/// out, because no connection can use it. At least one suite must pass.
std::optional<std::string> self_test(const MakeProfile& make);

}  // namespace quorate::tls
