#include "proxy/cli/change/await_moves.h"

#include <doctest/doctest.h>

namespace quorate::cli {

TEST_CASE("how far the slots of a pool are, from the most that were left") {
  MoveProgress progress;
  progress.on_left(0, 0, 1);
  CHECK(progress.is_done());
  progress.on_left(1000, 0, 2);
  CHECK(progress.text(10) == "[..........]   0 %  0 of 1000 slots");
  progress.on_left(750, 0, 4);
  CHECK(progress.text(10) == "[##........]  25 %  250 of 1000 slots, 125/s, 6 s left");
  progress.on_left(1500, 0, 5);  // another change has come
  CHECK(progress.text(10) == "[..........]   0 %  0 of 1500 slots");
  progress.on_left(900, 300, 6);
  CHECK(progress.text(10) ==
        "[####......]  40 %  600 of 1500 slots, 600/s, 1 s left, 300 wait for a backend");
  progress.on_left(300, 300, 7);
  CHECK_FALSE(progress.is_stalled());
  progress.on_left(300, 300, 12);
  CHECK(progress.is_stalled());
  CHECK_FALSE(progress.is_done());
  progress.on_left(0, 0, 13);
  CHECK(progress.is_done());
  CHECK(progress.text(10) == "[##########] 100 %  1500 of 1500 slots, 188/s, 0 s left");
}

TEST_CASE("the copied keys of moving slots advance the bar, but never fill it") {
  MoveProgress progress;
  progress.on_left(1000, 0, 0);
  progress.on_copied(100);
  progress.on_left(1000, 0, 2);
  progress.on_copied(400);
  CHECK(progress.text(10) == "[####......]  40 %  400 of 1000 slots, 150/s, 4 s left");
  progress.on_left(500, 0, 3);
  progress.on_copied(500);
  CHECK(progress.share() < 1);
  CHECK_FALSE(progress.is_done());
}

}  // namespace quorate::cli
