#include "backends/tls/tickets.h"

#include <doctest/doctest.h>

namespace quorate::tls {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a ticket key serves for an hour, and opens its tickets for two more") {
  TicketKeys keys;
  const TicketKeys::Time start{};
  const TicketKeys::Key first = keys.current(start);
  CHECK(keys.current(start + 59min).name == first.name);
  const TicketKeys::Key second = keys.current(start + 60min);
  CHECK(second.name != first.name);
  CHECK(second.cipher_key != first.cipher_key);
  CHECK(second.mac_key != first.mac_key);
  CHECK(keys.find(first.name, start + 179min).value_or(second).cipher_key == first.cipher_key);
  CHECK(!keys.find(first.name, start + 180min).has_value());
  CHECK(keys.find(second.name, start + 180min).has_value());
}

}  // namespace
}  // namespace quorate::tls
