// FaultTable: all faults that one proxy injects now, and the place where each is injected.
//
//   a server's fault for all clients      in every connection to the server (io::FaultInjector)
//   ... but if it is flaky                a worker fails single requests (request_faults.h)
//   ... or corrupt, or rolled back        a worker changes its answers (faulty_answers.h)
//   a server's fault for some clients     only in their requests (request_faults.h)
//   the proxy's own fault                 in its client connections; dead and frozen also silence
//                                         all its connections to servers
//
// The control thread builds a table and never edits it. All threads read it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "backends/link/injected_fault.h"

namespace quorate::link {

/// Returns the key of a server in a FaultTable. `path` is empty for TCP.
inline std::string fault_address(const std::string& host, uint16_t port, const std::string& path) {
  return path.empty() ? host + ":" + std::to_string(port) : path;
}

struct FaultTable {
  std::map<std::string, InjectedFault> servers;  ///< by fault_address()
  InjectedFault proxy;

  bool operator==(const FaultTable&) const = default;

  /// Returns true if the proxy acts as if it did not run.
  bool silences_proxy() const {
    return proxy.clients == 1 && (proxy.resets() || proxy.kind == InjectedFault::Kind::kFrozen);
  }
  /// `carries_clients` means that the connection is a worker's.
  InjectedFault on_connection(const std::string& address, bool carries_clients) const {
    if (silences_proxy()) {
      return proxy.resets() ? InjectedFault{.kind = InjectedFault::Kind::kUnreachable} : proxy;
    }
    const InjectedFault fault = of_server(address);
    const bool is_elsewhere =
        carries_clients ? is_for_requests(fault) : fault.clients < 1 || fault.changes_answers();
    return is_elsewhere ? InjectedFault{} : fault;
  }
  InjectedFault on_requests(const std::string& address) const {
    const InjectedFault fault = of_server(address);
    return is_for_requests(fault) ? fault : InjectedFault{};
  }
  InjectedFault on_client(uint64_t client_id) const {
    return proxy.hits_client(client_id) ? proxy : InjectedFault{};
  }

 private:
  static bool is_for_requests(const InjectedFault& fault) {
    return fault.clients < 1 || fault.kind == InjectedFault::Kind::kFlaky ||
           fault.changes_answers();
  }
  InjectedFault of_server(const std::string& address) const {
    const auto found = servers.find(address);
    return found != servers.end() ? found->second : InjectedFault{};
  }
};

}  // namespace quorate::link
