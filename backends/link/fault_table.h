// FaultTable: all faults that one proxy imitates now, and the place where each is imitated.
//
//   a server's fault for all clients      in every connection to the server (io::Imitator)
//   ... but if it is flaky                a worker fails single requests
//   (relay/backends/request_faults.h) a server's fault for some clients     only in their requests
//   (relay/backends/request_faults.h) the proxy's own fault                 in its client
//   connections; dead and frozen also silence
//                                         all its connections to servers
//
// The control thread builds a table and never edits it. All threads read it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "backends/link/imitated_fault.h"

namespace quorate::link {

/// Returns the key of a server in a FaultTable. `path` is empty for TCP.
inline std::string fault_address(const std::string& host, uint16_t port, const std::string& path) {
  return path.empty() ? host + ":" + std::to_string(port) : path;
}

struct FaultTable {
  std::map<std::string, ImitatedFault> servers;  ///< by fault_address()
  ImitatedFault proxy;

  bool operator==(const FaultTable&) const = default;

  /// Returns true if the proxy acts as if it did not run.
  bool silences_proxy() const {
    return proxy.clients == 1 && (proxy.resets() || proxy.kind == ImitatedFault::Kind::kFrozen);
  }
  /// `carries_clients` means that the connection is a worker's.
  ImitatedFault on_connection(const std::string& address, bool carries_clients) const {
    if (silences_proxy()) {
      return proxy.resets() ? ImitatedFault{.kind = ImitatedFault::Kind::kUnreachable} : proxy;
    }
    const ImitatedFault fault = of_server(address);
    const bool is_elsewhere = carries_clients ? is_for_requests(fault) : fault.clients < 1;
    return is_elsewhere ? ImitatedFault{} : fault;
  }
  ImitatedFault on_requests(const std::string& address) const {
    const ImitatedFault fault = of_server(address);
    return is_for_requests(fault) ? fault : ImitatedFault{};
  }
  ImitatedFault on_client(uint64_t client_id) const {
    return proxy.hits_client(client_id) ? proxy : ImitatedFault{};
  }

 private:
  static bool is_for_requests(const ImitatedFault& fault) {
    return fault.clients < 1 || fault.kind == ImitatedFault::Kind::kFlaky;
  }
  ImitatedFault of_server(const std::string& address) const {
    const auto found = servers.find(address);
    return found != servers.end() ? found->second : ImitatedFault{};
  }
};

}  // namespace quorate::link
