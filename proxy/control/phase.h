// The phase of the process. Process sets the phase; its parts read it through a reference.
#pragma once

#include <cstdint>

namespace quorate::control {

enum class Phase : uint8_t {
  kServing,
  kDraining,  ///< the process hands its slots over and finishes the accepted commands
  kStopping,  ///< the workers and the membership are closed; late callbacks must do nothing
};

}  // namespace quorate::control
