// DrillRequest: the body of POST /api/v1/drill, read and checked. Pure.
//
//   {"do":"begin","title","by","length_ms","id"}   a retry with the same id gets the same drill
//   {"do":"fault","number","fault":{…}}            see fault.h; a retry gets the active fault
//   {"do":"lift","number"}                         ends the faults; the drill goes on
//   {"do":"alive","number"}                        the command's heartbeat, each second
//   {"do":"end","number"}                          the drill has finished
//   {"do":"stop","by"}                             ends whichever drill runs
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/control/faults/fault.h"

namespace quorate::drill {

struct DrillRequest {
  enum class Kind : uint8_t { kBegin, kFault, kLift, kAlive, kEnd, kStop };

  Kind kind{};
  uint64_t number = 0;
  std::string title{};
  std::string by{};
  std::string request_id{};  ///< "id"; may be empty
  uint32_t length_ms = 0;
  control::Fault fault{};  ///< has the drill's number, and no end yet
};

/// Returns the request, or an error message. No text of the request has a control character.
base::Result<DrillRequest, std::string> parse_request(std::string_view body);

/// All that a fault can name.
struct Targets {
  struct Replica {
    std::string address;
    std::string zone;
    std::string pool;
  };

  std::set<std::string> backends;  ///< addresses
  std::set<std::string> zones;
  std::set<std::string> proxies;
  std::vector<Replica> replicas;  ///< the backends of the quorum pools
};

/// Returns the reason why the proxies cannot inject the fault, or nullopt.
std::optional<std::string> refusal_for(const control::Fault& fault, const Targets& targets);

}  // namespace quorate::drill
