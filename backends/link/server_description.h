// ServerDescription: what a Redis server says about itself in its reply to HELLO, besides its
// version. The proxy repeats it to its own clients.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::link {

struct ServerModule {
  std::string name;
  int64_t version = 0;
  std::string path;
  std::vector<std::string> arguments;
};

struct ServerDescription {
  std::string name = "redis";  ///< or "valkey"
  std::string zone;            ///< Valkey's availability-zone; empty if it has none
  std::vector<ServerModule> modules;
};

}  // namespace quorate::link
