#include "proxy/peer/cluster_clock.h"

#include <algorithm>
#include <utility>

namespace quorate::peer {

namespace {

using base::WallTime;

constexpr auto kReadingLife = std::chrono::seconds(3);
/// A starting cluster waits this long for the clocks of missing members.
constexpr auto kClockStart = std::chrono::seconds(10);
/// Exceeds a member's drift between two readings, so that old readings do not slow the drift.
constexpr auto kClockTolerance = std::chrono::milliseconds(10);
/// While drifting, the cluster time runs faster or slower by 1 / kDriftParts.
constexpr int kDriftParts = 100;
/// The time jumps if it is this far from the wall clocks for this long: drifting would take hours.
constexpr auto kFarAway = std::chrono::minutes(1);
/// Lua's numbers are exact up to here: the year 2255.
constexpr WallTime kLatestTime{int64_t{1} << 53};

WallTime offset_at(WallTime time, base::Instant instant) {
  return time - std::chrono::duration_cast<WallTime>(instant.time_since_epoch());
}

}  // namespace

ClusterClock::ClusterClock(bool is_member, Now now)
    : is_member_(is_member), offset_(offset_at(now.wall, now.instant)), last_time_(now.instant) {}

ClusterClock::Reading ClusterClock::read(Now now) const {
  return {std::chrono::duration_cast<WallTime>(now.instant.time_since_epoch()) + offset_, now.wall,
          is_running_};
}

void ClusterClock::on_reading(raft::MemberId from, const Reading& reading, base::Instant asked_at,
                              Now now) {
  if (asked_at > now.instant || asked_at < now.instant - kReadingLife) return;
  for (const WallTime time : {reading.cluster, reading.wall}) {
    if (time < WallTime::zero() || time > kLatestTime) return;
  }
  const auto range = [&](WallTime time) {
    return Range{offset_at(time, now.instant), offset_at(time, asked_at)};
  };
  const Range cluster = range(reading.cluster);
  heard_[from] = {now.instant, cluster, range(reading.wall), reading.is_running};
  if (is_running_) return;
  is_running_ = reading.is_running;
  if (!is_running_) {
    offset_ = median_of_walls(now).least;
  } else if (offset_ < cluster.least || offset_ > cluster.max) {
    offset_ = cluster.max;  // an earlier time would pull a single other member back
  }
}

void ClusterClock::on_time(size_t members, Now now) {
  std::erase_if(heard_,
                [&](const auto& one) { return one.second.at + kReadingLife < now.instant; });
  if (is_running_) {
    follow_members();
    if (members != 0 && (heard_.size() + 1) * 2 > members) follow_walls(now);
  } else {
    offset_ = median_of_walls(now).least;
    if (is_member_ && members != 0) {
      if (!has_leader_since_) has_leader_since_ = now.instant;
      is_running_ = heard_.size() + 1 >= members || now.instant >= *has_leader_since_ + kClockStart;
    }
  }
  last_time_ = now.instant;
}

ClusterClock::Range ClusterClock::median(std::vector<WallTime> offsets) const {
  if (offsets.empty()) return {offset_, offset_};
  std::ranges::sort(offsets);
  return {offsets[(offsets.size() - 1) / 2], offsets[offsets.size() / 2]};
}

ClusterClock::Range ClusterClock::median_of_walls(Now now) const {
  std::vector<WallTime> offsets;
  offsets.reserve(heard_.size() + 1);
  if (is_member_) offsets.push_back(offset_at(now.wall, now.instant));
  for (const auto& [member, one] : heard_) {
    offsets.push_back(std::clamp(offset_, one.wall.least, one.wall.max));
  }
  return median(std::move(offsets));
}

// The earlier of two times wins: a key that lives too long does less harm than a lock that expires
// too soon.
void ClusterClock::follow_members() {
  std::vector<WallTime> offsets;
  if (is_member_) offsets.push_back(offset_);
  for (const auto& [member, one] : heard_) {
    if (one.is_running) offsets.push_back(std::clamp(offset_, one.cluster.least, one.cluster.max));
  }
  const WallTime agreed = median(std::move(offsets)).least;
  if (std::chrono::abs(agreed - offset_) > kClockTolerance) offset_ = agreed;
}

void ClusterClock::follow_walls(Now now) {
  const Range walls = median_of_walls(now);
  const WallTime error = std::clamp(offset_, walls.least, walls.max) - offset_;
  if (std::chrono::abs(error) < kFarAway) {
    far_since_.reset();
  } else if (!far_since_) {
    far_since_ = now.instant;
  }
  const auto passed = std::clamp<base::Duration>(now.instant - last_time_, {}, kReadingLife);
  const auto drift = std::chrono::duration_cast<WallTime>(passed / kDriftParts);
  const bool jumps = far_since_ && now.instant >= *far_since_ + kFarAway;
  offset_ += jumps ? error : std::clamp(error, -drift, drift);
}

}  // namespace quorate::peer
