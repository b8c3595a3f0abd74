#include "consensus/base/siphash.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::base {
namespace {

TEST_CASE("SipHash-2-4 gives the value of its paper's appendix") {
  std::string message;
  for (char byte = 0; byte < 15; ++byte) message += byte;
  CHECK(siphash(0x0706050403020100, 0x0f0e0d0c0b0a0908, message) == 0xa129ca6149be45e5);
}

}  // namespace
}  // namespace quorate::base
