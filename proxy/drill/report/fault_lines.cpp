#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/drill/report/report_lines.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

using enum control::EventKind;

constexpr size_t kMaxFaultsTold = 20;
constexpr size_t kMaxRowsOfALabel = 4;

/// The report's lines about one fault.
class FaultLines {
 public:
  FaultLines(const DrillRecord& record, const FaultWindow& window, const Observations& observations)
      : window_(window), observations_(observations) {
    for (const FaultWindow& other : record.windows) {
      if (other.began_ms >= window.ended_ms && &other != &window) {
        next_fault_ms_ = std::min(next_fault_ms_, other.began_ms - kClockErrorMs);
      }
    }
  }

  void tell(std::vector<ReportLine>& lines) const {
    add_rows(lines, "detected", noticed());
    add_rows(lines, "named", named());
    add_rows(lines, "ejected", ejected());
    add_rows(lines, "failover",
             backends_that_were("the primary", find(to_string(kPrimaryChanged), window_.began_ms)));
    add_rows(lines, "ring", rings());
    add_rows(lines, "leader", leaders());
    add_rows(lines, "rejoined", returns());
  }

 private:
  using Rows = std::vector<std::string>;
  using Events = std::vector<const ObservedEvent*>;

  static void add_rows(std::vector<ReportLine>& lines, const char* label, const Rows& rows) {
    for (size_t i = 0; i < rows.size() && i < kMaxRowsOfALabel; ++i) {
      lines.push_back({label, rows[i]});
    }
    if (rows.size() <= kMaxRowsOfALabel) return;
    lines.push_back({label, "and " + base::format_count(rows.size() - kMaxRowsOfALabel) + " more"});
  }

  /// Returns true if the fault may have caused the event. An operator's command names no targets.
  bool concerns(const ObservedEvent& event) const {
    if (window_.backends.empty() && window_.proxies.empty()) return true;
    const auto is_among = [](const std::string& name, const Rows& targets) {
      return name.empty() || std::ranges::find(targets, name) != targets.end();
    };
    return is_among(event.backend, window_.backends) && is_among(event.member, window_.proxies);
  }

  /// Returns the events of a kind from `from_ms` until the next fault.
  Events find(std::string_view kind, int64_t from_ms) const {
    Events found;
    for (const ObservedEvent& event : observations_.events) {
      if (event.kind == kind && event.first_ms() >= from_ms - kClockErrorMs &&
          event.first_ms() < next_fault_ms_) {
        found.push_back(&event);
      }
    }
    return found;
  }

  /// Returns the first event of a kind for each pool and target of the fault.
  Events firsts(control::EventKind kind, int64_t from_ms) const {
    Events found;
    std::set<std::pair<std::string, std::string>> told;
    for (const ObservedEvent* event : find(to_string(kind), from_ms)) {
      if (concerns(*event) && told.emplace(event->pool, event->backend + event->member).second) {
        found.push_back(event);
      }
    }
    return found;
  }

  std::string after_begin(int64_t time_ms) const {
    return base::format_duration_ms(time_ms - window_.began_ms);
  }

  /// Returns "after 48 ms by b, 52 ms by a and c".
  std::string occurrences(const ObservedEvent& event) const {
    std::vector<std::pair<std::string, Rows>> times;
    for (const Occurrence& one : event.seen) {
      std::string after = after_begin(one.time_ms);
      if (times.empty() || times.back().first != after)
        times.emplace_back(std::move(after), Rows{});
      times.back().second.push_back(one.proxy);
    }
    Rows parts;
    for (const auto& [after, proxies] : times) {
      const bool is_alone = proxies == Rows{"-"};
      parts.push_back(is_alone ? after : after + " by " + wording::listed(proxies));
    }
    if (event.proxies > event.seen.size()) {
      parts.push_back(fmt::format("{} by the last of {} proxies", after_begin(event.last_ms),
                                  base::format_count(event.proxies)));
    }
    return fmt::format("after {}", fmt::join(parts, ", "));
  }

  Rows noticed() const {
    Rows rows;
    std::set<std::string> told;
    for (const ObservedEvent* event : firsts(kNoticed, window_.began_ms)) {
      if (!told.insert(event->backend).second) continue;
      rows.push_back(event->backend + ": " + occurrences(*event));
    }
    for (const ObservedEvent* event : firsts(kMemberDown, window_.began_ms)) {
      rows.push_back("proxy " + event->member + ": " + occurrences(*event));
    }
    if (rows.empty() && !observations_.lacks_events && named().empty() && leaders().empty() &&
        ejected().empty()) {
      rows.emplace_back("no proxy reported a failure");
    }
    return rows;
  }

  Rows named() const {
    Rows rows;
    for (const ObservedEvent* event : find(kNamedEvent, window_.began_ms)) {
      rows.push_back(fmt::format("{}: {} {}", event->pool, event->backend, occurrences(*event)));
    }
    return rows;
  }

  /// Returns a row such as "cache: 10.0.1.1:6379 was ejected after 1.2 s" for each event.
  Rows backends_that_were(std::string_view what, const Events& events) const {
    Rows rows;
    for (const ObservedEvent* event : events) {
      rows.push_back(fmt::format("{}: {} was {} after {}", event->pool, event->backend, what,
                                 after_begin(event->first_ms())));
    }
    return rows;
  }

  Rows ejected() const { return backends_that_were("ejected", firsts(kEjected, window_.began_ms)); }

  /// The times come from several clocks, so a small difference says only "at about the same time".
  static std::string spread(const ObservedEvent& event) {
    if (event.proxies < 2) return "";
    return fmt::format("; {} proxies had it within {} by their own clocks",
                       base::format_count(event.proxies),
                       base::format_duration_ms(event.last_ms - event.first_ms() + 1));
  }

  Rows rings() const {
    Rows rows;
    std::set<std::string> told;
    for (const ObservedEvent* event : find(to_string(kRingChanged), window_.began_ms)) {
      if (event->first_ms() > window_.ended_ms || !told.insert(event->pool).second) continue;
      rows.push_back(fmt::format("{}: epoch {} after {}{}", event->pool, event->epoch,
                                 after_begin(event->first_ms()), spread(*event)));
    }
    return rows;
  }

  Rows leaders() const {
    Rows rows;
    for (const ObservedEvent* event : find(to_string(kLeader), window_.began_ms)) {
      rows.push_back(event->member + " was the leader after " + after_begin(event->first_ms()));
    }
    return rows;
  }

  /// Returns when the fault last took away the backend of `event`, or else the fault's end. A
  /// backend may be back before that end: `undo` still runs, or the command has not yet heard of a
  /// stop.
  int64_t gone_ms(const ObservedEvent& event) const {
    int64_t time_ms = window_.ended_ms - kClockErrorMs;
    for (const ObservedEvent& other : observations_.events) {
      if (other.first_ms() > window_.ended_ms) break;
      if ((other.is(kNoticed) || other.is(kEjected)) && other.pool == event.pool &&
          other.backend == event.backend && other.first_ms() >= window_.began_ms - kClockErrorMs) {
        time_ms = other.first_ms();
      }
    }
    return time_ms;
  }

  Rows returns() const {
    struct Return {
      const ObservedEvent* connected = nullptr;
      const ObservedEvent* filling = nullptr;
      const ObservedEvent* in_use = nullptr;
    };
    std::map<std::pair<std::string, std::string>, Return> backends;
    const auto collect = [&](control::EventKind kind, const ObservedEvent* Return::* field) {
      for (const ObservedEvent* event : find(to_string(kind), window_.began_ms)) {
        if (!concerns(*event) || event->first_ms() < gone_ms(*event)) continue;
        const ObservedEvent*& first = backends[{event->pool, event->backend}].*field;
        if (first == nullptr) first = event;
      }
    };
    collect(kConnected, &Return::connected);
    collect(kFilling, &Return::filling);
    collect(kInUse, &Return::in_use);
    const auto after_end = [&](const ObservedEvent* event) {
      return base::format_duration_ms(event->first_ms() - window_.ended_ms);
    };
    Rows rows;
    for (const auto& [name, back] : backends) {
      Rows parts;
      if (back.connected != nullptr) parts.push_back("answered after " + after_end(back.connected));
      if (back.filling != nullptr && back.in_use != nullptr) {
        parts.push_back("was resynced in " + base::format_duration_ms(back.in_use->first_ms() -
                                                                      back.filling->first_ms()));
      } else if (back.filling != nullptr) {
        parts.emplace_back("was still resyncing");
      }
      if (back.in_use != nullptr) {
        parts.push_back("was in use after " + after_end(back.in_use));
        if (back.in_use->epoch != 0) parts.back() += fmt::format(" (epoch {})", back.in_use->epoch);
      }
      rows.push_back(fmt::format("{}: {} {}", name.first, name.second, wording::listed(parts)));
    }
    for (const ObservedEvent* event : firsts(kMemberUp, window_.ended_ms)) {
      rows.push_back("proxy " + event->member + " was reachable after " + after_end(event));
    }
    return rows;
  }

  const FaultWindow& window_;
  const Observations& observations_;
  int64_t next_fault_ms_ = INT64_MAX;
};

}  // namespace

std::vector<ReportLine> describe_faults(const DrillRecord& record,
                                        const Observations& observations) {
  std::vector<ReportLine> lines;
  for (size_t i = 0; i < record.windows.size() && i < kMaxFaultsTold; ++i) {
    const FaultWindow& window = record.windows[i];
    lines.push_back(
        {"fault", fmt::format("{}: began after {}, lasted {}", window.what,
                              base::format_duration_ms(window.began_ms - record.began_ms),
                              base::format_duration_ms(window.ended_ms - window.began_ms))});
    if (!observations.reporters.empty()) FaultLines(record, window, observations).tell(lines);
  }
  if (record.windows.size() > kMaxFaultsTold) {
    lines.push_back(
        {"fault", "and " + base::format_count(record.windows.size() - kMaxFaultsTold) + " more"});
  }
  if (record.windows.empty()) return lines;
  const auto after_ms = healthy_after_ms(record);
  lines.push_back(
      {"healthy", after_ms ? base::format_duration_ms(*after_ms) + " after the last fault ended"
                           : "not yet when the drill ended"});
  return lines;
}

ReportLine describe_reporters(const DrillRecord& record, const Observations& observations) {
  if (observations.reporters.empty()) {
    return {"data from", "no proxy sent its observations, so nothing is known about real clients"};
  }
  constexpr int64_t kLateMs = 1000;
  std::vector<std::string> names;
  std::vector<std::string> late;
  for (const auto& [name, since_ms] : observations.reporters) {
    names.push_back(name == "-" ? "the one proxy" : name);
    if (since_ms - record.began_ms <= kLateMs) continue;
    late.push_back(fmt::format("{} missed the first {}", name,
                               base::format_duration_ms(since_ms - record.began_ms)));
  }
  std::string text = wording::listed(names, 8);
  if (!late.empty()) text += "; " + wording::listed(late);
  if (!observations.silent.empty()) {
    text +=
        fmt::format("; {} sent no observations, and the clients there are not counted",
                    wording::listed({observations.silent.begin(), observations.silent.end()}, 8));
  }
  if (!std::ranges::all_of(record.windows,
                           [](const FaultWindow& one) { return one.proxies.empty(); })) {
    text += "; real clients are not counted while they cannot reach a proxy";
  }
  if (observations.lacks_events) text += "; there were too many events, and some are left out";
  return {"data from", text};
}

}  // namespace quorate::drill
