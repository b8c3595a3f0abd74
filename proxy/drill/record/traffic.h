// TrafficRecord: what the real clients of one pool have seen in a drill, over time.
//
// The traffic of several workers or proxies adds up without a loss of counts. A long drill loses
// only resolution: the samples in its middle are joined, and its first and last samples stay fine.
//
// Invariant: the samples ascend and do not overlap.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proxy/common/json_fields.h"

namespace quorate::drill {

/// The length of a sample that was never joined. Samples begin at multiples of this time.
inline constexpr int64_t kSampleMs = 250;

/// The bounds on the texts in another proxy's observations.
inline constexpr size_t kNameBytes = 128;
inline constexpr size_t kSentenceBytes = 512;

/// The commands that ended in some time.
struct CommandCounts {
  uint64_t commands = 0;
  uint64_t errors = 0;      ///< commands that certainly failed
  uint64_t unknown = 0;     ///< commands with an unknown outcome
  uint64_t longest_us = 0;  ///< the longest wait for a reply
  /// The number of commands by latency. The keys come from latency_step().
  std::map<uint8_t, uint64_t> latencies;

  void add(const CommandCounts& other);
  /// Returns the latency that `share` of the commands did not exceed, or 0 if none was timed.
  uint64_t percentile_us(double share) const;

  bool operator==(const CommandCounts&) const = default;
};

/// Returns the step of a latency. Eight steps double it.
uint8_t latency_step(double microseconds);

struct TrafficSample {
  int64_t begin_ms = 0;
  int64_t end_ms = 0;
  CommandCounts counts;

  bool operator==(const TrafficSample&) const = default;
};

/// A client that has felt the drill (relay::AffectedClient).
struct AffectedClient {
  std::string proxy;
  std::string address;
  std::string name;     ///< from CLIENT SETNAME, or empty
  uint64_t waited = 0;  ///< commands that took 50 ms or longer
  uint64_t errors = 0;
  uint64_t unknown = 0;
  uint64_t longest_us = 0;

  bool operator==(const AffectedClient&) const = default;

  JSON_FIELDS(at_most_bytes(kNameBytes, name), at_most_bytes(kNameBytes, address),
              at_most_bytes(kNameBytes, proxy), waited, errors, unknown, longest_us)
};

struct TrafficRecord {
  static constexpr size_t kMaxKinds = 16;  ///< further kinds of errors count as "other"
  static constexpr size_t kMaxClients = 3;

  std::vector<TrafficSample> samples;
  /// The kinds that begin with "client_" are the clients' own fault, and are not in
  /// CommandCounts::errors.
  std::map<std::string, uint64_t> errors_by_kind;
  std::vector<AffectedClient> worst;  ///< the client hit worst comes first

  void add(TrafficRecord other);
  void add_sample(TrafficSample sample);
  void add_errors(const std::string& kind, uint64_t count);
  void add_client(AffectedClient client);
  /// Joins samples until at most `max` are left. REQUIRES: max > 0.
  void shorten(size_t max);
  CommandCounts total() const;

  bool operator==(const TrafficRecord&) const = default;
};

/// Returns a + b, or 2^53 if that is less. A hostile count must not wrap a sum around.
uint64_t bounded_sum(uint64_t a, uint64_t b);

}  // namespace quorate::drill
