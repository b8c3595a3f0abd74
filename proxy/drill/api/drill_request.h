// DrillRequest: the body of POST /api/v1/drill, read and checked; and the replies to it. Pure.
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
#include "proxy/common/json_fields.h"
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

std::string encode(const DrillRequest& request);
/// Returns the request, or an error message. No text of the request has a control character.
base::Result<DrillRequest, std::string> parse_request(std::string_view body);

/// The reply to "begin".
struct DrillBegun {
  bool ok = true;
  uint64_t number = 0;
  std::string secret{};  ///< see control::drill_secret()
  int64_t began_ms = 0;

  JSON_FIELDS(ok, number, secret, began_ms)
};

/// The reply to "fault".
struct FaultBegun {
  bool ok = true;
  int64_t began_ms = 0;
  int64_t ends_ms = 0;

  JSON_FIELDS(ok, began_ms, ends_ms)
};

/// The reply to "alive".
struct DrillAlive {
  bool ok = true;
  bool running = true;
  std::string why{};  ///< why the drill does not run

  JSON_FIELDS(ok, running, why)
};

/// The reply to "end" and "stop".
struct DrillEnded {
  bool ok = true;
  std::optional<uint64_t> number{};  ///< nullopt if no drill has run
  std::optional<bool> agreed{};      ///< false if the cluster map still has the drill
  std::string text{};

  JSON_FIELDS(ok, number, omit_empty(agreed), text)
};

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
