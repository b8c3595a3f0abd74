#include "proxy/control/migration/key_batch.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <set>

namespace quorate::control {
namespace {

TEST_CASE("each key of a listing gets into one batch, and no batch exceeds its bound") {
  std::vector<std::string> listing;
  listing.reserve(1000);
  for (int i = 0; i < 1000; ++i) listing.push_back("key:" + std::to_string(i));
  std::multiset<std::string> seen;
  KeyBatch batch(10'000);
  do {
    std::ranges::reverse(listing);
    for (const std::string& key : listing) batch.add(key);
    CHECK(batch.keys().size() * sizeof(std::string) <= 10'000);
    seen.insert(batch.keys().begin(), batch.keys().end());
  } while (batch.next());
  CHECK(seen == std::multiset<std::string>(listing.begin(), listing.end()));
}

}  // namespace
}  // namespace quorate::control
