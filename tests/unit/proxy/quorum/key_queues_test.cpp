// KeyQueues: transactions begin in the order of their arrival, unless they share no key.
#include "proxy/quorum/transactions/key_queues.h"

#include <doctest/doctest.h>

namespace quorate::quorum {

TEST_CASE("key queues: a transaction begins when all earlier ones with its keys have left") {
  using Keys = std::vector<uint64_t>;
  using Waiters = std::vector<KeyQueues::Waiter>;
  KeyQueues queues;
  CHECK(queues.join(1, Keys{10}));
  CHECK(queues.join(2, Keys{20}));
  CHECK_FALSE(queues.join(3, Keys{10, 20, 30}));
  CHECK_FALSE(queues.join(4, Keys{30}));  // nobody uses the key yet, but 3 must not starve
  CHECK(queues.leave(1, Keys{10}).empty());
  SUBCASE("in order") {
    CHECK(queues.leave(2, Keys{20}) == Waiters{3});
    CHECK(queues.leave(3, Keys{10, 20, 30}) == Waiters{4});
  }
  SUBCASE("one leaves while it waits") {
    CHECK(queues.leave(3, Keys{10, 20, 30}) == Waiters{4});
    CHECK(queues.leave(2, Keys{20}).empty());
  }
  CHECK(queues.join(3, Keys{10, 20}));
}

}  // namespace quorate::quorum
