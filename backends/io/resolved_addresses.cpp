#include "backends/io/resolved_addresses.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>

namespace quorate::io {

std::vector<std::string> ips_of(const addrinfo* found) {
  std::vector<std::string> ips;
  for (; found != nullptr; found = found->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0 &&
        std::ranges::find(ips, text.data()) == ips.end()) {
      ips.emplace_back(text.data());
    }
  }
  return ips;
}

std::vector<std::string> ResolvedAddress::usable_of(std::vector<std::string> listed) const {
  if (!needs_lookup()) return {ip};
  if (!ip.empty()) std::erase_if(listed, [this](const std::string& one) { return one != ip; });
  if (is_of_backend) std::ranges::sort(listed);
  return listed;
}

base::Error ResolvedAddress::why_unusable(const std::string& host) const {
  return base::error_of(base::ErrorKind::kDoesNotResolve,
                        {host, "DNS does not list the address in use, " + ip});
}

ResolvedAddresses& ResolvedAddresses::of_process() {
  static auto& table = *new ResolvedAddresses;  // a blocked thread may outlive main()
  return table;
}

ResolvedAddress ResolvedAddresses::find(const std::string& host, uint16_t port) const {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({host, port});
  return found != entries_.end() ? found->second : ResolvedAddress{.is_of_backend = false};
}

bool ResolvedAddresses::on_connected(const std::string& host, uint16_t port,
                                     const std::string& ip) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({host, port});
  if (found == entries_.end()) return true;
  if (found->second.ip.empty()) found->second.ip = ip;
  return found->second.ip == ip;
}

bool ResolvedAddresses::has_left(const std::string& host, uint16_t port,
                                 const std::string& peer_ip) const {
  const std::string ip = find(host, port).ip;
  // A socket does not tell the interface of a link-local address.
  return !ip.empty() && !peer_ip.empty() && ip.substr(0, ip.find('%')) != peer_ip;
}

void ResolvedAddresses::set(const std::string& host, uint16_t port, const ResolvedAddress& address,
                            const std::function<void(const std::string&)>& on_move) {
  const std::lock_guard lock(mutex_);
  ResolvedAddress& entry = entries_[{host, port}];
  if (address.ip.empty()) return;
  if (!entry.ip.empty() && entry.ip != address.ip) on_move(entry.ip);
  entry = address;
}

void ResolvedAddresses::erase(const std::string& host, uint16_t port) {
  const std::lock_guard lock(mutex_);
  entries_.erase({host, port});
}

}  // namespace quorate::io
