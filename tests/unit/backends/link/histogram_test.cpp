#include "backends/link/histogram.h"

#include <doctest/doctest.h>

namespace quorate::link {

using std::chrono::microseconds;

TEST_CASE_TEMPLATE("each bound is the last value of its bucket", Scale, DoublingScale, FineScale) {
  CHECK(Scale::bucket_of(0) == 0);
  for (size_t i = 0; i < Scale::kBounds; ++i) {
    CHECK(Scale::bucket_of(Scale::bound_us(i)) == i);
    CHECK(Scale::bucket_of(Scale::bound_us(i) + 1) == i + 1);
  }
}

TEST_CASE("a fine quantile is within an eighth of the truth, and weights count") {
  FineHistogram histogram;
  CHECK(histogram.quantile_us(0.5) == 0);
  histogram.record(microseconds(1100), 98);
  const FineHistogram earlier = histogram;
  histogram.record(microseconds(70'000), 2);
  CHECK(static_cast<double>(histogram.quantile_us(0.5)) == doctest::Approx(1100).epsilon(0.125));
  CHECK(static_cast<double>(histogram.quantile_us(0.99)) == doctest::Approx(70'000).epsilon(0.125));
  histogram -= earlier;
  CHECK(histogram.count() == 2);
  CHECK(histogram.sum_us == 140'000);
}

TEST_CASE("a latency beyond the last bound is told as that bound") {
  LatencyHistogram histogram;
  histogram.record(std::chrono::hours(1));
  CHECK(histogram.quantile_us(0.5) == DoublingScale::bound_us(DoublingScale::kBounds - 1));
}

}  // namespace quorate::link
