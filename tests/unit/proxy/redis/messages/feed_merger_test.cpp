// The bounds of FeedMerger. tests/simulation/messages checks the order of its messages.
#include "proxy/redis/messages/feed_merger.h"

#include <doctest/doctest.h>

#include <array>
#include <string>

namespace quorate::redis {
namespace {

TEST_CASE("a replica that is too far behind is no longer awaited, and its promotion is a gap") {
  constexpr std::array<cluster::BackendId, 1> kAwaited{2};
  constexpr base::Duration kWait = std::chrono::seconds(15);
  FeedMerger merger;
  merger.adopt({1, 5, 1, kAwaited, 100, kWait});
  merger.start();
  merger.join(2, 1);
  merger.on_marker(1, 1);
  merger.on_marker(2, 1);
  merger.on_message(1, "a");
  base::Instant now{};
  CHECK(!merger.next(now));
  SUBCASE("bytes") { merger.on_message(1, std::string(100, 'b')); }
  SUBCASE("time") { now += kWait; }
  CHECK((merger.next(now) == "a"));
  CHECK(!merger.take_gap());
  merger.adopt({2, 6, 6, {}, 100, kWait});
  CHECK(merger.take_gap());
}

}  // namespace
}  // namespace quorate::redis
