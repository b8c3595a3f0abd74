// Tells which certificates of a file the other end needs. A file may also have a cross-signature
// for old clients, or an old copy of an intermediate. Their dates do not matter. Pure.
#pragma once

#include <chrono>
#include <vector>

#include "backends/tls/certificate.h"

namespace quorate::tls {

/// Returns the first certificate of `file` and its issuers, up to a valid one of `authorities`.
/// If the path reaches none, the other end's roots are unknown. Expired certificates at its end
/// then count as cross-signatures, except for the first certificate and its own issuer.
std::vector<Certificate> certification_path(std::vector<Certificate> file,
                                            const std::vector<Certificate>& authorities,
                                            std::chrono::sys_seconds now);

}  // namespace quorate::tls
