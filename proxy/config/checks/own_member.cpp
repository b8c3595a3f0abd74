#include "proxy/config/checks/own_member.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mutex>
#include <string>
#include <vector>

namespace quorate::config {

namespace {

/// Sends nothing. getifaddrs() needs AF_NETLINK, which the systemd unit forbids. With
/// ip_nonlocal_bind, bind() takes any address, but connect() then finds no route from it.
bool is_own_address(const addrinfo& address) {
  const int descriptor = ::socket(address.ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return false;
  const bool is_own = ::bind(descriptor, address.ai_addr, address.ai_addrlen) == 0 &&
                      ::connect(descriptor, address.ai_addr, address.ai_addrlen) == 0;
  ::close(descriptor);
  return is_own;
}

}  // namespace

bool is_own_host(const std::string& host) {
  // A running member must still reload its file and its certificates while DNS fails.
  static std::mutex mutex;
  static std::string last_own;
  addrinfo hints{};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* list = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &list);
  const std::lock_guard lock(mutex);
  if (error != 0) return !host.empty() && host == last_own;
  bool is_own = false;
  for (const addrinfo* one = list; one != nullptr && !is_own; one = one->ai_next)
    is_own = is_own_address(*one);
  ::freeaddrinfo(list);
  if (is_own) last_own = host;
  return is_own;
}

void find_own_member(ClusterSettings& cluster, Scope scope, const Environment& environment,
                     Locations& locations, Findings& findings) {
  if (locations.is_set("cluster.member") || cluster.bootstrap.empty()) return;
  if (!locations.is_valid("cluster.bootstrap")) return locations.mark_invalid("cluster.member");
  std::vector<const BootstrapMember*> own;
  for (const BootstrapMember& one : cluster.bootstrap) {
    if (scope == Scope::kPools
            ? own.empty()
            : environment.is_own_host && environment.is_own_host(one.address.host)) {
      own.push_back(&one);
    }
  }
  if (own.size() == 1) {
    cluster.member = own.front()->name;
    if (!cluster.listen) cluster.listen = own.front()->address;
    return;
  }
  findings.error(locations.of("cluster.bootstrap", "cluster"),
                 fmt::format(R"({}; name this proxy with "member", such as "${{env:MEMBER}}")",
                             own.empty() ? kNoOwnAddress
                                         : "bootstrap: several addresses belong to this machine"));
  locations.mark_invalid("cluster.member");
}

}  // namespace quorate::config
