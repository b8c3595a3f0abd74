#include "proxy/worker/accept_queues.h"

#include <doctest/doctest.h>
#include <fcntl.h>

namespace quorate::worker {
namespace {

/// Returns how many of `count` connections stay with worker 0, which accepts them all.
size_t accept_at_first_worker(AcceptQueues& queues, size_t count) {
  const common::Descriptor socket(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  size_t kept = 0;
  for (size_t i = 0; i < count; ++i) kept += queues.pass_on(0, socket.number()) ? 0 : 1;
  return kept;
}

TEST_CASE("a worker gets its share of connections, also before it listens") {
  AcceptQueues queues(4);
  CHECK(accept_at_first_worker(queues, 12) == 3);
  bool is_woken = false;
  queues.open(1, [&is_woken] { is_woken = true; });
  CHECK(is_woken);
  for (uint32_t worker = 1; worker < 4; ++worker) CHECK(queues.take(worker).size() == 3);
}

TEST_CASE("a worker that has stopped listening, or is far behind, gets no more connections") {
  AcceptQueues queues(3);
  queues.close(1);
  CHECK(accept_at_first_worker(queues, 300) == 300 - AcceptQueues::kMaxQueued);
  CHECK(queues.take(1).empty());
  CHECK(queues.take(2).size() == AcceptQueues::kMaxQueued);
}

}  // namespace
}  // namespace quorate::worker
