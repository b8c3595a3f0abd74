// The addresses at which a pool listens, for the status.
#pragma once

#include <string>
#include <vector>

namespace quorate::process {

struct ListenTexts {
  std::vector<std::string> all;
  std::vector<std::string> with_tls;
};

}  // namespace quorate::process
