// With resolve = "all", an entry of `backends` whose host is a DNS name stands for one backend for
// each address of the name. Such a backend is named "ENTRY@IP" on the ring, so the map alone tells
// which entry it belongs to. Nothing is resolved here.
#pragma once

#include <string>
#include <string_view>

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns false for an IP address and for a unix socket.
bool has_dns_name(const Address& address);

/// Returns true if `entry` stands for all addresses of its host.
bool is_expanded(const PoolSettings& pool, const BackendSettings& entry);

/// Returns the backend that `entry` has at the address `ip`.
BackendSettings backend_at(const BackendSettings& entry, const std::string& ip);

/// Returns the expanded entry that the backend `name` belongs to, or nullptr.
const BackendSettings* origin_of(const PoolSettings& pool, std::string_view name);

/// Reports the settings that do not go with resolve = "all".
void check_dns_names(const PoolSettings& pool, const TableFindings& table);

}  // namespace quorate::config
