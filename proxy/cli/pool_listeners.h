// Chooses the listener at which a command becomes a client of a pool.
#pragma once

#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/admin/replies.h"
#include "proxy/config/settings.h"

namespace quorate::cli {

struct PoolListener {
  std::string address;
  bool has_tls = false;
};

/// Returns the listeners of a pool in a proxy's status, the best first. If the pool has TLS, a
/// plain listener goes first only if its bytes stay on this machine. `is_here`: the proxy runs
/// here.
std::vector<PoolListener> listeners_of(const admin::PoolReply& pool, bool is_here);

/// Returns `address` with the TLS of the command's options, if `has_tls`. That fact comes from the
/// admin port, whose answer may be forged. So with options for TLS, a plain address outside this
/// machine is an error.
base::Result<config::Address, std::string> listener_endpoint(config::Address address, bool has_tls);

/// Returns the words that follow a problem with a certificate. For `prefix`, see tls_flags.h.
std::string tls_advice(const std::string& prefix = {});
/// Returns `problem`, with tls_advice() if it is about a certificate.
std::string with_tls_advice(const std::string& problem);

}  // namespace quorate::cli
