#include "proxy/cli/operator_name.h"

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>

namespace quorate::cli {

std::string operator_name() {
  char host[65] = {};
  ::gethostname(host, sizeof host - 1);
  const char* user = std::getenv("SUDO_USER");
  static const passwd* const entry = ::getpwuid(::geteuid());  // once, because threads call this
  if (user == nullptr && entry != nullptr) {
    user = entry->pw_name;
  }
  return (user != nullptr ? std::string(user).substr(0, 32) : std::to_string(::geteuid())) + "@" +
         host;
}

}  // namespace quorate::cli
