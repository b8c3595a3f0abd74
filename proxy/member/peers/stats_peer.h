// The type that the process and the peer port share for the stats of the fleet (control/fleet/).
#pragma once

#include <cstdint>
#include <string>

namespace quorate::member {

/// The other end of an open connection.
struct StatsPeer {
  enum class Role : uint8_t {
    kMember,    ///< a voter or a learner
    kObserver,  ///< subscribes to this proxy
    kVoter,     ///< this proxy subscribes to it
  };

  uint64_t link = 0;
  std::string name{};
  Role role{};
  bool is_restricted = false;  ///< it has only observer_secret
};

}  // namespace quorate::member
