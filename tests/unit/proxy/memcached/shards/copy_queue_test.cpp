#include "proxy/memcached/shards/copy_queue.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <string>

namespace quorate::memcached {
namespace {

TEST_CASE("a key waits once for its copy, and keeps its place") {
  CopyQueue queue;
  queue.set_bound(SIZE_MAX);
  queue.add("a", 1);
  queue.add("b", 2);
  queue.add("a", 3);
  CHECK(queue.size() == 2);
  const CopyQueue::Entry first = queue.take();
  CHECK(first.key == "a");
  CHECK(first.size == 3);
}

TEST_CASE("the oldest keys are not copied when 100,000 wait") {
  CopyQueue queue;
  queue.set_bound(SIZE_MAX);
  for (size_t i = 0; i < 100'002; ++i) queue.add(std::to_string(i), {});
  CHECK(queue.size() == 100'000);
  CHECK(queue.take().key == "2");
}

TEST_CASE("the keys that wait for a copy stay within their bytes") {
  CopyQueue queue;
  queue.set_bound(10'000);
  for (size_t i = 0; i < 1000; ++i) queue.add(std::string(200, 'k') + std::to_string(i), {});
  CHECK(queue.size() <= 10'000 / 200);
  CHECK(!queue.empty());
}

}  // namespace
}  // namespace quorate::memcached
