// Makes the peer port's keyring from this proxy's file, at the start and at each reload.
#pragma once

#include "proxy/config/settings.h"
#include "proxy/peer/keyring.h"

namespace quorate::member {

/// Takes some milliseconds for a voter that accepts restricted observers.
peer::Keyring keyring_of(const config::Settings& settings);

}  // namespace quorate::member
