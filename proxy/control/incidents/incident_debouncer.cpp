#include "proxy/control/incidents/incident_debouncer.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// An older cause has not begun the incident alone.
constexpr uint64_t kLongestDelayMs = 15'000;

TimelineEvent event_about(const Incident& incident, EventKind kind, uint64_t time_ms) {
  return {.time_ms = time_ms,
          .kind = kind,
          .pool = incident.pool,
          .backend = incident.backend,
          .member = incident.member};
}

LogLine line_of(const Incident& incident) {
  return {incident.severity == Severity::kDown ? EventLevel::kError : EventLevel::kWarn,
          names_of(incident.kind).began,
          {{"pool", incident.pool},
           {"member", incident.member},
           {"what", incident.what},
           {"because", incident.why},
           {"client_data", incident.client_data},
           {"next", incident.next()},
           {"incident", incident.id()}},
          is_usual_at_start(incident.kind)};
}

void tell_beginning(const Incident& incident, uint64_t time_ms, EventBatch& batch) {
  const bool is_of_member = incident.kind == IncidentKind::kMemberDown;
  TimelineEvent event = event_about(
      incident, is_of_member ? EventKind::kMemberDown : EventKind::kIncidentBegan, time_ms);
  event.level = batch.lines.emplace_back(line_of(incident)).level;
  event.text = incident.sentence();
  batch.events.push_back(std::move(event));
}

void tell_end(const Incident& incident, uint64_t ended_ms, EventBatch& batch) {
  const bool is_of_member = incident.kind == IncidentKind::kMemberDown;
  const uint64_t length = elapsed_ms(incident.since_ms, ended_ms);
  TimelineEvent event = event_about(
      incident, is_of_member ? EventKind::kMemberUp : EventKind::kIncidentEnded, ended_ms);
  event.text = fmt::format("{}: {}, after {}", incident.subject(), names_of(incident.kind).ended,
                           base::format_duration_ms(length));
  batch.lines.push_back({EventLevel::kInfo,
                         names_of(incident.kind).ended,
                         {{"pool", incident.pool},
                          {"member", incident.member},
                          {"after", length_word(length)},
                          {"incident", incident.id()}}});
  batch.events.push_back(std::move(event));
}

}  // namespace

bool is_usual_at_start(IncidentKind kind) {
  using enum IncidentKind;
  constexpr IncidentKind kUsual[] = {
      kUnavailable, kNotServed,  kMinCopies,   kPrefixRefused,    kDiscovery,    kOneCopy,
      kFewerCopies, kSilent,     kBackendsOut, kOwnerUnreachable, kSlow,         kRollout,
      kNoLeader,    kOverloaded, kLinkDown,    kMemberDown,       kProxyImpaired};
  return std::ranges::contains(kUsual, kind);
}

void IncidentDebouncer::on_findings(std::vector<Finding> findings, bool is_history, uint64_t now_ms,
                                    EventBatch& batch) {
  std::set<std::string> unhealthy;
  std::set<std::string> ids;
  for (const Finding& finding : findings) {
    unhealthy.insert(finding.incident.pool);
    ids.insert(finding.incident.id());
  }
  if (started_ms_ == 0 || now_ms < started_ms_) started_ms_ = now_ms;
  if (elapsed_ms(started_ms_, now_ms) >= kFirstStartMs) is_first_start_ = false;
  if (is_history || started_ms_ == now_ms) starting_ = unhealthy;
  std::erase_if(starting_, [&](const std::string& pool) { return !unhealthy.contains(pool); });
  for (auto place = entries_.begin(); place != entries_.end();) {
    Entry& entry = place->second;
    const bool is_found = ids.contains(place->first);
    if (!is_found && entry.ended_ms == 0) entry.ended_ms = now_ms;
    const bool is_over =
        !is_found && (!entry.is_told || elapsed_ms(entry.ended_ms, now_ms) >= kEndWaitMs);
    if (is_over && entry.is_told) {
      const uint64_t end_ms = entry.last_sign_ms != 0 ? entry.last_sign_ms : entry.ended_ms;
      tell_end(entry.incident, std::max(end_ms, entry.incident.since_ms), batch);
    }
    place = is_over ? entries_.erase(place) : std::next(place);
  }
  incidents_.active.clear();
  for (Finding& finding : findings) note(std::move(finding), is_history, now_ms, batch);
  std::ranges::stable_sort(incidents_.active, {}, [](const Incident& one) {
    // The cause comes first. Without a leader nothing fails over, and the map may be old. An owner
    // stays unreachable only while the cluster cannot move its slots. A pool is often slow
    // because of an incident of the cluster.
    const IncidentKind rank =
        one.kind == IncidentKind::kSlow ? IncidentKind::kProxyImpaired : one.kind;
    return std::tuple(one.severity != Severity::kDown, one.kind != IncidentKind::kNoLeader,
                      one.kind == IncidentKind::kOwnerUnreachable,
                      one.pool.empty() || rank != one.kind, rank);
  });
}

void IncidentDebouncer::note(Finding finding, bool is_history, uint64_t now_ms, EventBatch& batch) {
  Incident& incident = finding.incident;
  const auto [place, is_new] = entries_.try_emplace(incident.id());
  Entry& entry = place->second;
  if (is_new) {
    const bool is_recent = elapsed_ms(incident.since_ms, now_ms) <= kLongestDelayMs;
    entry.incident.since_ms = is_recent ? incident.since_ms : now_ms;
  }
  entry.ended_ms = 0;
  entry.last_sign_ms = finding.last_sign_ms;
  // A proxy that starts adopts the cluster's time, which may be earlier than its own.
  entry.incident.since_ms = std::min(entry.incident.since_ms, now_ms);
  if (is_new || finding.is_covered || now_ms < entry.seen_ms) entry.seen_ms = now_ms;
  if (finding.is_covered) return;
  incident.since_ms = entry.incident.since_ms;
  entry.incident = incident;
  incidents_.active.push_back(std::move(incident));
  if (entry.is_told ? entry.incident.severity <= entry.told
                    : !is_due(entry, finding.certainty, is_history, now_ms)) {
    if (!is_first_start_ && std::exchange(entry.is_told_as_info, false))
      batch.lines.push_back(line_of(entry.incident));
    return;
  }
  entry.is_told_as_info = is_first_start_ && is_usual_at_start(entry.incident.kind);
  entry.told = entry.incident.severity;
  const bool has_worsened = std::exchange(entry.is_told, true);
  tell_beginning(entry.incident, has_worsened ? now_ms : entry.incident.since_ms, batch);
}

bool IncidentDebouncer::is_due(const Entry& entry, Certainty certainty, bool is_history,
                               uint64_t now_ms) const {
  const bool is_start =
      starting_.contains(entry.incident.pool) && elapsed_ms(started_ms_, now_ms) < kStartWaitMs;
  if (is_start && (is_history || certainty == Certainty::kPassing)) return false;
  const uint64_t wait = certainty == Certainty::kAgreed ? 0
                        : certainty == Certainty::kSeen ? kSeenWaitMs
                                                        : kPassingWaitMs;
  return elapsed_ms(entry.seen_ms, now_ms) >= wait;
}

}  // namespace quorate::control
