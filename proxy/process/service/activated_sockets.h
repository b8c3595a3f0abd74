// Socket activation: the listening sockets that systemd passes by the protocol of sd_listen_fds(3).
#pragma once

#include <vector>

#include "proxy/common/listening_sockets.h"

namespace quorate::process {

/// Returns the sockets, each under its address as the configuration would write it.
std::vector<common::ListeningSockets::Entry> activated_sockets();

}  // namespace quorate::process
