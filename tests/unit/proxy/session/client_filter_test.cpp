#include "proxy/session/client_filter.h"

#include <doctest/doctest.h>

namespace quorate::session {

TEST_CASE("a client's address is written as a server writes it") {
  const PeerAddress four{.ip = {10, 0, 0, 7}, .port = 4000, .ip_bytes = 4};
  CHECK(four.text("") == "10.0.0.7:4000");
  PeerAddress six{.port = 4000, .ip_bytes = 16};
  six.ip.back() = 1;
  CHECK(six.text("") == "[::1]:4000");
  CHECK(six.ip_text() == "::1");
  CHECK(PeerAddress{}.text("unix:/run/q") == "/run/q:0");
}

}  // namespace quorate::session
