// The types that the process and the peer port share for drills.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

namespace quorate::member {

/// A message about a drill, from one proxy to one or all others. It passes every injected fault,
/// and may be lost. See drill_links.h.
struct DrillMessage {
  static constexpr size_t kMaxBodyBytes = size_t{2} << 20;

  std::string to{};     ///< a proxy's name; empty for all other proxies
  std::string topic{};  ///< says which part of the process reads the body
  std::string body{};

  // Set for the receiver.
  std::string from{};
  bool is_trusted = false;  ///< false if the sender has only observer_secret
};

/// These messages name clients and keys, so no link to a proxy with only observer_secret carries
/// them.
inline constexpr const char* kObservationsTopic = "testimony";
inline constexpr const char* kReportTopic = "report";

/// What a drill does to the connections with one peer.
enum class PeerFault : uint8_t {
  kNone,
  kSilent,  ///< open connections carry nothing any more, and new ones fail
  kBroken,  ///< open connections are closed, and new ones fail
};

using PeerFaults = std::function<PeerFault(const std::string& peer, bool is_member)>;

}  // namespace quorate::member
