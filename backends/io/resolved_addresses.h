// ResolvedAddresses: the one IP address of each backend that is given by a DNS name. All threads
// share the table, and all connections to such a backend go to that address.
//
// The control thread lists the names, and moves them (control/discovery/io/address_keeper.h). Until
// then, the first connection that succeeds sets the address. Other names have no entry: each of
// their connections may take any address.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/error.h"

struct addrinfo;

namespace quorate::io {

/// Returns the addresses as text, in the resolver's order and without duplicates.
std::vector<std::string> ips_of(const addrinfo* found);

struct ResolvedAddress {
  std::string ip{};             ///< empty until the first connection
  bool must_be_listed = false;  ///< a new connection needs a lookup whose answer has `ip`
  bool is_of_backend = true;    ///< false for a name without an entry

  bool needs_lookup() const { return ip.empty() || must_be_listed; }
  /// Returns those of a lookup's addresses that a connection may try. Those of a backend are
  /// sorted, so that all proxies begin with the same one.
  std::vector<std::string> usable_of(std::vector<std::string> listed) const;
  /// Returns why usable_of() has found none.
  base::Error why_unusable(const std::string& host) const;
};

class ResolvedAddresses {
 public:
  static ResolvedAddresses& of_process();

  ResolvedAddress find(const std::string& host, uint16_t port) const;
  /// Returns false if a new connection to `ip` must not be used, because the name has another one.
  bool on_connected(const std::string& host, uint16_t port, const std::string& ip);
  /// Returns true if the name has another address than `peer_ip`, which may be empty if unknown.
  bool has_left(const std::string& host, uint16_t port, const std::string& peer_ip) const;

  /// Adds or changes the entry; an empty `ip` keeps the present one. If the name had another
  /// address, `on_move` gets that one. It runs before any thread can see the new address, and must
  /// not use the table.
  void set(const std::string& host, uint16_t port, const ResolvedAddress& address,
           const std::function<void(const std::string& former_ip)>& on_move);
  void erase(const std::string& host, uint16_t port);

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<std::string, uint16_t>, ResolvedAddress> entries_;
};

}  // namespace quorate::io
