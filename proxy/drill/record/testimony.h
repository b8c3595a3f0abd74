// Testimony: what one proxy, or several, have seen in a drill: the traffic of their real clients,
// and the events of their timelines. Testimonies add up, and the sum has the same bounds.
//
// A testimony travels as JSON between proxies, and from the admin port to the drill's command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/drill/record/traffic.h"

namespace quorate::drill {

struct Sighting {
  std::string proxy;
  int64_t time_ms = 0;

  bool operator==(const Sighting&) const = default;
};

/// An event of the timeline (control::TimelineEvent), as one or more proxies have seen it.
struct SeenEvent {
  static constexpr size_t kMostSightings = 8;
  static constexpr size_t kMostKeys = 50;

  std::string kind;  ///< such as "ring_changed"
  std::string pool{};
  std::string backend{};
  std::string member{};
  uint64_t epoch = 0;
  std::string text{};
  std::vector<Sighting> seen{};  ///< the earliest sightings, ascending; never empty
  int64_t last_ms = 0;           ///< the latest sighting
  uint64_t proxies = 1;          ///< the number of all sightings

  // Only for "writes_lost".
  uint64_t failover = 0;
  uint64_t count = 0;
  bool is_exact = false;
  std::vector<std::string> keys{};
  std::string file{};

  int64_t first_ms() const { return seen.front().time_ms; }
  bool operator==(const SeenEvent&) const = default;
};

struct Testimony {
  static constexpr size_t kMostWitnesses = 4096;
  static constexpr size_t kMostPools = 256;
  static constexpr size_t kMostEvents = 2048;
  /// The bounds on the samples of one pool, and of all pools together.
  static constexpr size_t kMostPoolSamples = 480;
  static constexpr size_t kMostSamples = 3072;

  uint64_t drill = 0;
  std::map<std::string, int64_t> witnesses{};  ///< the proxies, and since when each has watched
  std::set<std::string> silent{};              ///< the proxies that did not testify
  std::map<std::string, Traffic> pools{};      ///< only pools that had commands
  std::vector<SeenEvent> events{};             ///< ascending by first_ms()
  bool lacks_events = false;                   ///< true if events were left out at a bound

  void add(Testimony other);
  /// Joins `event` with another proxy's sighting of the same event, if there is one.
  void add_event(SeenEvent event);
  /// Joins samples and drops events until these bounds hold. The commonest kind of event goes
  /// first.
  void shorten(size_t most_samples = kMostSamples, size_t most_events = kMostEvents);
  /// Returns a copy with only the totals of each pool.
  Testimony brief() const;

  bool operator==(const Testimony&) const = default;
};

/// Returns the JSON of /api/v1/drill/testimony. Gives up detail to stay within `most_bytes`. The
/// totals of all pools always stay.
std::string encode(Testimony testimony, size_t most_bytes = SIZE_MAX);
/// Returns nullopt if `text` is no testimony. Whatever exceeds a bound is left out.
std::optional<Testimony> decode_testimony(std::string_view text);

}  // namespace quorate::drill
