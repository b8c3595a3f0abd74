// Chooses the user, the password and the TLS profile for a server. These belong to the address that
// has them in this proxy's own file. Ring names do not count, because the cluster can point a name
// at any address.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/config/settings.h"

namespace quorate::config {

struct Login {
  std::string user;
  std::string password;   ///< empty if no password is sent
  bool withheld = false;  ///< the pool has passwords, but the file does not cover this address
};

/// `name` only chooses between several entries of the same address. An address that is not listed
/// gets the first backend's login if `password_hosts` matches it. In a pool with discovery and
/// without `password_hosts`, every server that is found matches. An address of a DNS name
/// (dns_names.h) must match, too, and gets the login of its own entry. An unlisted address without
/// TLS never gets the login of an entry with TLS.
Login login_for(const PoolSettings& pool, const Address& address, std::string_view name = {});

/// Returns `address` with its TLS profile: that of its entry, or of the entry of its DNS name. Any
/// other address gets the pool's `backend_tls`.
Address with_tls(const PoolSettings& pool, Address address, std::string_view name = {});

/// Returns true if any server of the pool gets TLS.
bool has_backend_tls(const PoolSettings& pool);

/// Returns the `db` of the backend `name` at `address`. An unlisted one gets the first backend's.
std::optional<uint32_t> database_for(const PoolSettings& pool, const Address& address,
                                     std::string_view name);

}  // namespace quorate::config
