#include "proxy/quorum/servers.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "backends/redis/quorum/dump_format.h"
#include "consensus/base/assert.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/suspect_servers.h"

namespace quorate::quorum {

void Servers::adopt() {
  avoided_until_.assign(context_.table().backends().size(), base::Instant{});
  const std::vector<RoundTrips> before = std::exchange(round_trips_, {});
  for (const cluster::ReplicaBackend& backend : context_.table().backends()) {
    const auto known = std::ranges::lower_bound(before, backend.serial, {}, &RoundTrips::backend);
    const bool is_known = known != before.end() && known->backend == backend.serial;
    round_trips_.push_back(is_known ? *known : RoundTrips{backend.serial});
  }
  const auto is_removed = [&](const auto& entry) {
    return context_.table().find_backend(entry.first) == nullptr;
  };
  std::erase_if(silent_since_, is_removed);
  std::erase_if(faulty_until_, is_removed);
  std::erase_if(releases_, is_removed);
}

void Servers::note_lost_request(cluster::BackendSerial backend) {
  const auto& backends = context_.table().backends();
  for (size_t i = 0; i < backends.size() && i < avoided_until_.size(); ++i) {
    if (backends[i].serial == backend) {
      avoided_until_[i] = context_.now() + limits::kAvoidDelay;
      silent_since_.try_emplace(backend, context_.now());
    }
  }
}

bool Servers::is_avoided(const ReplicaSet::Replica& replica) const {
  return replica.index < avoided_until_.size() && avoided_until_[replica.index] > context_.now();
}

void Servers::note_round_trip(cluster::BackendIndex index, cluster::BackendSerial backend,
                              base::Instant sent_at) {
  if (index >= round_trips_.size() || round_trips_[index].backend != backend) return;
  RoundTrips& it = round_trips_[index];
  const base::Duration round_trip = context_.now() - sent_at;
  if (context_.now() < it.period_ends_at) [[likely]] {
    it.current = std::min(it.current, round_trip);
    return;
  }
  it.previous = it.period_ends_at == base::Instant{} ? round_trip : it.current;
  it.current = round_trip;
  it.period_ends_at = context_.now() + limits::kRoundTripPeriod;
}

base::Duration Servers::round_trip_of(const ReplicaSet::Replica& replica) const {
  if (replica.index >= round_trips_.size()) return {};
  return std::min(round_trips_[replica.index].current, round_trips_[replica.index].previous);
}

base::Duration Servers::round_trip_of(const ReplicaSet& set, ReplicaMask replicas) const {
  base::Duration longest{};
  for (const uint8_t i : set.each(replicas))
    longest = std::max(longest, round_trip_of(set.replicas[i]));
  return longest;
}

ReplicaMask Servers::distant_of(const ReplicaSet& set) const {
  return set.where([&](uint8_t candidate) {
    const base::Duration own = round_trip_of(set.replicas[candidate]);
    if (own <= limits::kRoundTripNoise) return false;
    return set.is_read_quorum(set.where([&](uint8_t i) {
      return round_trip_of(set.replicas[i]) * 3 / 2 + limits::kRoundTripNoise < own &&
             !is_read_last(set.replicas[i]);
    }));
  });
}

bool Servers::is_measurement_due(const ReplicaSet::Replica& replica) {
  RoundTrips& it = round_trips_[replica.index];
  if (context_.now() < std::max(it.period_ends_at, it.measured_at + limits::kRoundTripPeriod))
    return false;
  it.measured_at = context_.now();
  return true;
}

void Servers::note_faulty(cluster::BackendSerial backend) {
  faulty_until_[backend] = context_.now() + SuspectServers::kMemory;
}

bool Servers::is_read_last(const ReplicaSet::Replica& replica) const {
  const auto faulty = faulty_until_.find(replica.serial);
  return is_avoided(replica) || (faulty != faulty_until_.end() && faulty->second > context_.now());
}

bool Servers::is_gone(cluster::BackendSerial serial) const {
  const auto silent = silent_since_.find(serial);
  if (silent == silent_since_.end()) return false;
  const cluster::ReplicaBackend* backend = context_.table().find_backend(serial);
  return context_.now() - silent->second >= context_.options().request_timeout ||
         backend == nullptr || backend->state == cluster::BackendState::kEjected;
}

bool Servers::seems_without_quorum(uint16_t slot) const {
  if (silent_since_.empty()) return false;
  const ReplicaSet set(context_.table(), slot);
  return !set.can_serve(static_cast<ReplicaMask>(set.all() & ~silent_of(set)));
}

ReplicaMask Servers::silent_of(const ReplicaSet& set) const {
  return set.where([&](uint8_t i) { return silent_since_.contains(set.replicas[i].serial); });
}

uint32_t Servers::release_of(const ReplicaSet::Replica& replica) const {
  const auto known = releases_.find(replica.serial);
  return known == releases_.end() ? UINT32_MAX : known->second;
}

std::optional<uint32_t> Servers::oldest_of_mixed_releases() const {
  // A server that has not been reached may run any release.
  const auto is_unknown = [this](const cluster::ReplicaBackend& backend) {
    return backend.admitted() && !releases_.contains(backend.serial);
  };
  uint32_t oldest = std::ranges::any_of(context_.table().backends(), is_unknown)
                        ? redis::kOldestRelease
                        : UINT32_MAX;
  uint32_t newest = 0;
  for (const auto& [backend, release] : releases_) {
    oldest = std::min(oldest, release);
    newest = std::max(newest, release);
  }
  return oldest < newest ? std::optional(oldest) : std::nullopt;
}

uint8_t Servers::oldest_of(const ReplicaSet& set, ReplicaMask replicas) const {
  ASSERT(replicas != 0);
  auto oldest = static_cast<uint8_t>(std::countr_zero(replicas));
  for (const uint8_t i : set.each(replicas)) {
    if (release_of(set.replicas[i]) < release_of(set.replicas[oldest])) oldest = i;
  }
  return oldest;
}

}  // namespace quorate::quorum
