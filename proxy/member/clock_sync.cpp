#include "proxy/member/clock_sync.h"

#include <cmath>

#include "consensus/base/bytes.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::member {

namespace {

constexpr double kWarnedSkewSeconds = 0.5;

/// Reads again if the thread was interrupted between the two clocks.
peer::ClusterClock::Now both_clocks() {
  peer::ClusterClock::Now now{};
  for (int attempt = 0; attempt < 3; ++attempt) {
    now = {common::monotonic_now(), common::wall_now()};
    if (common::monotonic_now() - now.instant < std::chrono::microseconds(100)) break;
  }
  return now;
}

}  // namespace

ClockSync::ClockSync(bool is_member, std::atomic<int64_t>& offset_us)
    : clock_(is_member, both_clocks()), offset_us_(offset_us) {
  offset_us_ = clock_.offset().count();
}

std::string ClockSync::question() {
  std::string bytes;
  base::put(bytes, static_cast<uint64_t>(common::monotonic_now().time_since_epoch().count()));
  return bytes;
}

std::string ClockSync::answer(std::string_view asked) const {
  const auto reading = clock_.read(both_clocks());
  std::string bytes(asked.substr(0, sizeof(uint64_t)));
  base::put(bytes, static_cast<uint64_t>(reading.cluster.count()));
  base::put(bytes, static_cast<uint64_t>(reading.wall.count()));
  base::put(bytes, static_cast<uint8_t>(reading.is_running));
  return bytes;
}

bool ClockSync::on_answer(raft::MemberId from, std::string_view bytes) {
  base::ByteReader reader(bytes);
  const auto next = [&reader] { return static_cast<int64_t>(reader.get<uint64_t>()); };
  const base::Instant asked_at{base::Duration(next())};
  const peer::ClusterClock::Reading reading{base::WallTime(next()), base::WallTime(next()),
                                            reader.get<uint8_t>() != 0};
  if (reader.failed()) return false;
  clock_.on_reading(from, reading, asked_at, both_clocks());
  offset_us_ = clock_.offset().count();
  return true;
}

void ClockSync::on_tick(size_t members) {
  clock_.on_time(members, both_clocks());
  const int64_t offset_us = clock_.offset().count();
  const double jump = static_cast<double>(offset_us - offset_us_.exchange(offset_us)) / 1e6;
  if (std::abs(jump) > kWarnedSkewSeconds) {
    common::log_warn(
        "the cluster's time has jumped: the expiry of keys in quorum pools shifts by the same "
        "amount",
        {{"seconds", std::to_string(jump)}});
  }
  const double skew = skew_seconds();
  if (!has_warned_ && std::abs(skew) > kWarnedSkewSeconds) {
    has_warned_ = true;
    common::log_warn("the clock of this machine differs from the cluster's time",
                     {{"seconds_ahead", std::to_string(skew)},
                      {"hint", "keys of quorum pools expire by the cluster's time; check NTP"}});
  } else if (has_warned_ && std::abs(skew) < kWarnedSkewSeconds / 2) {
    has_warned_ = false;
    common::log_info("the clock of this machine agrees with the cluster's time again");
  }
}

double ClockSync::skew_seconds() const {
  const auto reading = clock_.read(both_clocks());
  return std::chrono::duration<double>(reading.wall - reading.cluster).count();
}

}  // namespace quorate::member
