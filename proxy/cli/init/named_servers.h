// NamedServers: what the addresses and URLs on the command line of `quorate init` say. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/login.h"

namespace quorate::cli {

struct NamedServers {
  struct Server {
    std::string address;
    config::Login login;
  };

  std::vector<Server> servers{};
  bool has_tls = false;
  uint16_t database = 0;
  std::string sentinel_name{};
};

/// `user` is for each server whose URL names none. No error repeats a part of a URL.
base::Result<NamedServers, std::string> read_named_servers(const std::vector<std::string>& words,
                                                           const std::string& user);

}  // namespace quorate::cli
