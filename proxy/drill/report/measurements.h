// The measurements of a drill, sorted by pool and by time. The verdict and the report's lines are
// made from them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/drill/record/observations.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::drill {

/// A row of the report, such as "detected" and its sentence.
struct ReportLine {
  std::string label;
  std::string text;
  std::string client_data{};  ///< see base::Problem
};

struct PoolMeasurements {
  const PoolRecord& pool;
  const TrafficRecord* traffic = nullptr;  ///< nullptr if no real client was seen
  CommandCounts clients{};
  /// A sample that touches the time from the first fault's start to the last one's end is "during".
  CommandCounts before{};
  CommandCounts during{};
  CommandCounts after{};
  std::vector<const ObservedEvent*> losses{};   ///< the pool's "writes_lost" events
  bool lacks_events = false;                    ///< `losses` and `namings` may be incomplete
  bool lacks_proxies = false;                   ///< not every proxy has sent its observations
  std::vector<const ObservedEvent*> namings{};  ///< the pool's kNamedEvent events

  /// Returns the longest pause of real clients and canaries, or nullopt if neither sent a command.
  std::optional<uint64_t> longest_pause_us() const;
  /// Returns the acknowledged writes that are known to be lost. The proxies count those of an async
  /// pool, the canaries' writes included.
  uint64_t lost_writes() const;
  /// Returns true if a failover may have lost acknowledged writes that lost_writes() lacks.
  bool has_uncounted_loss() const;
};

/// The arguments must outlive the result.
PoolMeasurements measurements_of(const DrillRecord& record, const PoolRecord& pool,
                                 const Observations& observations);

/// How soon the proxies have named a server whose answers one fault has changed.
struct Naming {
  std::string server;
  std::optional<int64_t> after_ms;  ///< nullopt if none has, until the next fault
};
std::vector<Naming> namings_of(const DrillRecord& record, const PoolMeasurements& measured);
/// Returns the longest of these times, or nullopt unless every faulty server was named.
std::optional<int64_t> named_after_ms(const std::vector<Naming>& namings);

/// Returns the start of the first fault, or INT64_MAX if there was no fault.
int64_t faults_began_ms(const DrillRecord& record);
/// Returns the end of the last fault, or of the drill if there was no fault.
int64_t faults_ended_ms(const DrillRecord& record);
/// Returns the time from faults_ended_ms() until all was healthy, or nullopt if that was not seen.
std::optional<int64_t> healthy_after_ms(const DrillRecord& record);

}  // namespace quorate::drill
