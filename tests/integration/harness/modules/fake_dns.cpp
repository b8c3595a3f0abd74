// A library for LD_PRELOAD that resolves every name that ends in ".invalid" to the addresses in the
// file $FAKE_DNS_FILE. The file is read at every call. Without an address, the lookup fails.
// If the file has the word "silent", DNS does not answer: the lookup fails after two seconds.
// Each lookup adds a line to the file $FAKE_DNS_LOG, if that variable is set.
#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const auto real = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const char* path = std::getenv("FAKE_DNS_FILE");
  if (name == nullptr || path == nullptr || !std::string_view(name).ends_with(".invalid")) {
    return real(name, service, hints, found);
  }
  if (const char* log = std::getenv("FAKE_DNS_LOG"))
    std::ofstream(log, std::ios::app) << name << '\n';
  *found = nullptr;
  addrinfo** end = found;
  std::ifstream file(path);
  for (std::string ip; file >> ip;) {
    if (ip == "silent") {
      ::sleep(2);
      return EAI_AGAIN;
    }
    if (real(ip.c_str(), service, hints, end) != 0) break;
    while (*end != nullptr) end = &(*end)->ai_next;
  }
  return *found != nullptr ? 0 : EAI_NONAME;
}
