// The unusual spellings that mark the proxies' own frequent commands. A server ignores the case of
// a command's name, but MONITOR shows it. So the relay can hide these commands from a client's
// MONITOR (proxy/redis/pushes/monitors.cpp).
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::wire {

inline constexpr auto kHiddenSpellings = std::to_array<std::string_view>(
    {"cLIENT", "cOMMAND", "dISCARD", "eXEC", "eXISTS", "gETRANGE", "iNFO", "lLEN", "mULTI", "Ping",
     "pUBLISH", "pUBSUB", "sCAN", "sET", "wATCH", "xINFO", "zCARD"});
/// These spellings hide nothing. MONITOR hides such a command if its first argument is reserved.
inline constexpr auto kOtherSpellings =
    std::to_array<std::string_view>({"dEL", "eVAL", "pTTL", "zSCORE"});

/// Returns "iNFO" for "INFO". The call does not compile for a command that neither list has.
consteval std::string_view own_spelling(std::string_view command) {
  for (const std::string_view spelling : kHiddenSpellings) {
    if (base::equal_ignoring_case(spelling, command)) return spelling;
  }
  return *std::ranges::find_if(kOtherSpellings, [command](std::string_view spelling) {
    return base::equal_ignoring_case(spelling, command);
  });
}

}  // namespace quorate::wire
