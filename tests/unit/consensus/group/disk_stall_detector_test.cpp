#include "consensus/group/disk_stall_detector.h"

#include <doctest/doctest.h>

namespace quorate::group {
namespace {

TEST_CASE("an idle disk is not stalled, nor is a slow disk that makes progress") {
  DiskStallDetector detector;
  raft::Status status;
  status.commit = 9;
  for (uint64_t tick = 0; tick < 200; ++tick) {
    status.pending_write = tick < 100 ? 0 : tick / 15;
    detector.on_tick(status);
    REQUIRE_FALSE(detector.is_stalled());
    REQUIRE_FALSE(detector.has_failed());
  }
}

TEST_CASE("a member with a stalled disk keeps its vote until the others commit without it") {
  DiskStallDetector detector;
  raft::Status status;
  status.commit = status.persisted = 9;
  status.pending_write = 4;
  for (int tick = 0; tick < 100; ++tick) detector.on_tick(status);
  CHECK(detector.is_stalled());
  CHECK_FALSE(detector.has_failed());
  status.commit = 10;
  detector.on_tick(status);
  CHECK(detector.has_failed());
  status.pending_write = 0;
  detector.on_tick(status);
  CHECK_FALSE(detector.is_stalled());
}

}  // namespace
}  // namespace quorate::group
