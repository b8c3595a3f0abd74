#include "proxy/control/discovery/io/lookup.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <set>
#include <vector>

namespace quorate::control {

const addrinfo& lookup_hints() {
  static constexpr addrinfo kHints{.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
  return kHints;
}

Lookup lookup_of(const addrinfo* found) {
  std::set<std::string> v4;
  std::set<std::string> v6;
  for (; found != nullptr; found = found->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      (found->ai_family == AF_INET ? v4 : v6).emplace(text.data());
    }
  }
  const std::set<std::string>& chosen = v4.empty() ? v6 : v4;
  return std::vector(chosen.begin(), chosen.end());
}

Lookup look_up(const std::string& name) {
  addrinfo* found = nullptr;
  const int status = ::getaddrinfo(name.c_str(), nullptr, &lookup_hints(), &found);
  if (status != 0) return base::Failure{std::string(::gai_strerror(status))};
  Lookup lookup = lookup_of(found);
  ::freeaddrinfo(found);
  return lookup;
}

}  // namespace quorate::control
