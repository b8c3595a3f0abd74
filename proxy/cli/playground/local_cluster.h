// LocalCluster: the processes of the playground, on loopback. All end with this object, or with
// this process.
//
//   zone    z1    z2    z3
//   proxy   a     b     c
//   server  1 4   2 5   3     pool "sessions": consistency = "quorum", three copies
//
// The pools "cache" (Redis) and "pages" (memcached) shard their keys over two servers each.
// In "cache", the keys under kLeasedPrefix have leases.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/child.h"
#include "proxy/cli/playground/scene.h"
#include "proxy/common/descriptor.h"

namespace quorate::cli::playground {

/// Returns "127.0.0.1:port".
std::string loopback(uint16_t port);

class LocalCluster {
 public:
  static constexpr size_t kServers = 5;  ///< of the quorum pool
  static constexpr size_t kInstances = kServers + kZones;
  static constexpr uint16_t kDefaultAdminPort = 9180;

  enum class Role : uint8_t { kSessions, kProxy, kCache, kPages };
  struct Process {
    Role role{};
    std::string name;
    size_t zone = 0;    ///< only for kSessions and kProxy
    uint16_t port = 0;  ///< a server's port, or a proxy's admin port
    std::optional<Child> child{};
  };
  struct Proxy {
    uint16_t sessions = 0;
    uint16_t cache = 0;
    uint16_t pages = 0;
    uint16_t admin = 0;
    uint16_t peer = 0;
    std::string config_file;
  };

  LocalCluster() = default;
  LocalCluster(const LocalCluster&) = delete;
  LocalCluster& operator=(const LocalCluster&) = delete;
  ~LocalCluster();

  /// Starts everything, without waiting for the proxies. Returns an error message, or nullopt.
  std::optional<std::string> start();
  bool runs(size_t index);
  void kill(size_t index);
  /// Starts a process that has ended. A server is empty then. Returns an error message, or nullopt.
  std::optional<std::string> start_process(size_t index);
  /// Returns the last lines of the log of a process.
  std::string log_of(size_t index) const;

  /// Returns the five servers, the three proxies, and then the servers of the other pools.
  const std::vector<Process>& processes() const { return processes_; }
  /// Returns the addresses of each proxy, by zone.
  const std::vector<Proxy>& proxies() const { return proxies_; }
  const std::string& folder() const { return folder_; }

 private:
  void choose_ports();
  uint16_t take_port(uint16_t wanted);
  std::string configuration(size_t zone) const;
  std::vector<std::string> command_of(const Process& process) const;
  std::string log_file(const Process& process) const;

  std::string folder_;  ///< has the logs, the configurations and the Raft logs
  std::vector<common::Descriptor> port_locks_;
  std::vector<Process> processes_;
  std::vector<Proxy> proxies_;
};

}  // namespace quorate::cli::playground
