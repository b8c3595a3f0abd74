#include "proxy/control/migration/large_keys.h"

#include <doctest/doctest.h>

#include <span>
#include <vector>

#include "proxy/control/migration/copy_limits.h"

namespace quorate::control {
namespace {

/// A source with one large key, whose copy takes a second.
struct OneLargeKey {
  OneLargeKey() { keys.add(name); }

  /// Returns the tasks of a round. `meanwhile` happens during a copy.
  std::string round(
      base::Instant deadline = base::kNever, const std::function<void()>& meanwhile = [] {}) {
    std::string tasks;
    keys.begin_round();
    while (const auto task = keys.next(base::Instant(), deadline)) {
      tasks += task->is_comparison ? "compare " : "copy ";
      if (task->is_comparison) {
        keys.on_compared(name, copy.groups);
        continue;
      }
      keys.on_copy_begun(name, 1);
      meanwhile();
      keys.on_copied(name, copy);
    }
    return tasks;
  }
  bool is_late(bool is_in_feed = false) const {
    return keys.late_key([&](const std::string&) { return is_in_feed; }).has_value();
  }

  const LargeKeys::Name name{0, "k"};
  LargeKeys::Copy copy{.took = std::chrono::seconds(1)};
  LargeKeys keys;
};

TEST_CASE_FIXTURE(OneLargeKey, "a large key is copied once, and again after each change") {
  CHECK(is_late());
  CHECK(round() == "copy ");
  CHECK_FALSE(keys.on_change({1, "k"}, LargeKeys::Change::kValue));
  CHECK(round().empty());
  CHECK_FALSE(is_late());
  CHECK(keys.on_change(name, LargeKeys::Change::kValue));
  keys.on_change(name, LargeKeys::Change::kGroups);
  CHECK(round() == "copy ");
}

TEST_CASE_FIXTURE(OneLargeKey, "a copy that may be torn allows no cutover, and its round ends") {
  CHECK(round(base::kNever, [this] { keys.on_change(name, LargeKeys::Change::kValue); }) ==
        "copy ");
  CHECK(is_late());
  copy.has_changed = true;
  CHECK(round() == "copy ");
  CHECK(is_late());
  copy.has_changed = false;
  CHECK(round() == "copy ");
  CHECK_FALSE(is_late());
  CHECK(is_late(/*is_in_feed=*/true));
  CHECK(round().empty());
  CHECK_FALSE(is_late(/*is_in_feed=*/true));
}

TEST_CASE_FIXTURE(OneLargeKey, "a field that expires during the copy does not stop a cutover") {
  copy.has_expiring_fields = true;
  round();
  CHECK_FALSE(is_late(/*is_in_feed=*/true));
}

TEST_CASE_FIXTURE(OneLargeKey, "a pause leaves out a large key that would outlast it") {
  round();
  keys.on_change(name, LargeKeys::Change::kValue);
  CHECK(round(base::Instant() + copy.took).empty());
  CHECK(is_late());
  CHECK(round(base::Instant() + 2 * copy.took) == "copy ");
  CHECK_FALSE(is_late());
}

TEST_CASE_FIXTURE(OneLargeKey, "a large stream is copied again only if its groups differ") {
  round();
  keys.on_change(name, LargeKeys::Change::kGroups);
  CHECK(round() == "compare ");
  keys.on_change(name, LargeKeys::Change::kGroups);
  copy.groups = {0, 1};
  CHECK(round() == "compare copy ");
  keys.on_compared(name, std::nullopt);
  CHECK(is_late());
}

TEST_CASE("a key is large above half of a server's lowest limit, but never within one batch") {
  CHECK(size_limit_in("normal 0 0 0 slave 5 5 60") == UINT64_MAX);
  CHECK(size_limit_in("normal 7 0 0 slave 5 5 60") == 7);
  CHECK(size_limit_in("") == UINT64_MAX);
  CHECK(SizeLimits{}.large_key(4 << 20) == 4 << 20);
  CHECK(SizeLimits{.request = 2 << 20}.large_key(4 << 20) == 1 << 20);
  CHECK(SizeLimits{.replies = 7}.large_key(4 << 20) == kBytesInBatch);
}

TEST_CASE("only a batch of one key exceeds the bound") {
  struct Key {
    uint64_t bytes;
  };
  const std::vector<Key> all = {{1}, {kBytesInBatch - 1}, {0}, {kBytesInBatch + 1}, {0}, {1}};
  std::vector<size_t> lengths;
  in_batches(std::span(all), [&](std::span<const Key> some) { lengths.push_back(some.size()); });
  CHECK(lengths == std::vector<size_t>{3, 1, 2});
}

TEST_CASE("a part needs room for a doubled table, and the first part of a string for all") {
  CHECK(room_for_part("list", 1000, 400, 10) == 10);
  CHECK(room_for_part("hash", 1000, 400, 10) == 110);
  CHECK(room_for_part("string", 1000, 0, 10) == 1000);
  CHECK(room_for_part("string", 1000, 10, 10) == 0);
}

TEST_CASE("an expiry moves only between clocks that clearly differ") {
  CHECK(expiry_shift_ms(1000, 900) == 0);
  CHECK(expiry_shift_ms(1000, 899) == -101);
}

}  // namespace
}  // namespace quorate::control
