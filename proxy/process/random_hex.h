// Random texts, for the run id of the process and for a token that has no file.
#pragma once

#include <cstddef>
#include <cstdio>
#include <string>

#include "proxy/member/random.h"

namespace quorate::process {

inline std::string random_hex(size_t digits) {
  std::string text;
  while (text.size() < digits) {
    char part[17];
    std::snprintf(part, sizeof part, "%016llx",
                  static_cast<unsigned long long>(member::random_number()));
    text.append(part);
  }
  text.resize(digits);
  return text;
}

}  // namespace quorate::process
