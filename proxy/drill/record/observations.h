// Observations: what one proxy, or several, have seen in a drill: the traffic of their real
// clients, and the events of their timelines. Observations add up, and the sum has the same bounds.
//
// Observations travel as JSON between proxies, and from the admin port to the drill's command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/drill/record/traffic.h"

namespace quorate::drill {

struct Occurrence {
  std::string proxy;
  int64_t time_ms = 0;

  bool operator==(const Occurrence&) const = default;

  JSON_FIELDS(at_most_bytes(kNameBytes, proxy), time_ms)
};

/// The kind of the event in which a proxy has evidence against a server, from a canary key.
inline constexpr const char* kNamedEvent = "named";
/// An event may seem this much older than its cause, because it has another proxy's time.
inline constexpr int64_t kClockErrorMs = 20;

/// An event of the timeline (control::TimelineEvent) or a kNamedEvent, as one or more proxies have
/// seen it.
struct ObservedEvent {
  static constexpr size_t kMaxOccurrences = 8;
  static constexpr size_t kMaxKeys = 50;

  std::string kind;  ///< such as "ring_changed"
  std::string pool{};
  std::string backend{};
  std::string member{};
  uint64_t epoch = 0;
  std::string text{};
  std::vector<Occurrence> seen{};  ///< the earliest occurrences, ascending; never empty
  int64_t last_ms = 0;             ///< the latest occurrence
  uint64_t proxies = 1;            ///< the number of all occurrences

  // Only for "writes_lost".
  uint64_t failover = 0;
  uint64_t count = 0;
  bool is_exact = false;
  std::vector<std::string> keys{};
  std::string file{};

  bool is(control::EventKind wanted) const { return kind == to_string(wanted); }
  int64_t first_ms() const { return seen.front().time_ms; }
  bool operator==(const ObservedEvent&) const = default;
};

struct Observations {
  static constexpr size_t kMaxReporters = 4096;
  static constexpr size_t kMaxPools = 256;
  static constexpr size_t kMaxEvents = 2048;
  /// The bounds on the samples of one pool, and of all pools together.
  static constexpr size_t kMaxPoolSamples = 480;
  static constexpr size_t kMaxSamples = 3072;

  uint64_t drill = 0;
  std::map<std::string, int64_t> reporters{};    ///< the proxies, and since when each has watched
  std::set<std::string> silent{};                ///< the proxies that sent no observations
  std::map<std::string, TrafficRecord> pools{};  ///< only pools that had commands
  std::vector<ObservedEvent> events{};           ///< ascending by first_ms()
  bool lacks_events = false;                     ///< true if events were left out at a bound

  void add(Observations other);
  /// Joins `event` with another proxy's occurrence of the same event, if there is one.
  void add_event(ObservedEvent event);
  /// Joins samples and drops events until these bounds hold. The commonest kind of event goes
  /// first.
  void shorten(size_t max_samples = kMaxSamples, size_t max_events = kMaxEvents);
  /// Returns a copy with only the totals of each pool.
  Observations brief() const;

  bool operator==(const Observations&) const = default;
};

/// Returns the JSON of /api/v1/drill/observations. Gives up detail to stay within `max_bytes`. The
/// totals of all pools always stay.
std::string encode(Observations observations, size_t max_bytes = SIZE_MAX);
/// Returns nullopt if `text` is not valid. Whatever exceeds a bound is left out.
std::optional<Observations> decode_observations(std::string_view text);

}  // namespace quorate::drill
