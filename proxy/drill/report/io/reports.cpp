#include "proxy/drill/report/io/reports.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/common/loose_json.h"

namespace quorate::drill {

namespace {

constexpr const char* kOfferTopic = "reports";
constexpr const char* kFetchTopic = "fetch";

/// The report of a drill that has ended gets this long to arrive.
constexpr std::chrono::seconds kReportPatience{5};
constexpr std::chrono::seconds kOfferInterval{1};
/// The drill lines close this long after a drill.
constexpr std::chrono::seconds kOfferTime{60};
/// Thousands of observers may fetch at once. Those that get nothing ask again at the next offer.
constexpr size_t kBytesToObserversPerOffer = size_t{4} << 20;

}  // namespace

Reports::Reports(uv_loop_t* loop, const config::ClusterSettings& settings,
                 member::Membership& membership)
    : membership_(membership),
      is_member_(settings.grouped() && settings.role != config::MemberRole::kObserver) {
  if (settings.data_dir.empty()) return;
  files_.emplace(loop, settings.data_dir);
  files_->read([this](uint64_t number, std::string report) {
    const auto heading = read_heading(report);
    if (!heading || heading->number != number) return false;
    const auto change = shelf_.keep(std::move(report));
    if (!change.ok()) return false;
    for (const uint64_t dropped : change.value().dropped) files_->write(dropped, "");
    return true;
  });
}

void Reports::update(const std::optional<control::RunningDrill>& running, base::Instant now) {
  if (running) {
    awaited_[running->number] = {{.number = running->number,
                                  .title = running->title,
                                  .by = running->by,
                                  .began_ms = running->began_ms},
                                 now + kReportPatience};
    if (is_member_) offer_until_ = now + kOfferTime;
  }
  std::erase_if(awaited_, [&](const auto& entry) {
    if (now < entry.second.until) return false;
    if (shelf_.find(entry.first) == nullptr) keep(abandoned_report(entry.second.heading));
    return true;
  });
  if (now >= next_offer_ && now < offer_until_) offer(now);
}

std::string Reports::publish(std::string report, base::Instant now) {
  std::string refusal = keep(std::move(report));
  if (!refusal.empty()) return refusal;
  offer_until_ = now + kOfferTime;
  offer(now);
  return {};
}

uint64_t Reports::highest_number() const {
  const uint64_t kept = shelf_.highest_number();
  return awaited_.empty() ? kept : std::max(kept, awaited_.rbegin()->first);
}

std::string Reports::keep(std::string report) {
  const auto change = shelf_.keep(std::move(report));
  if (!change.ok()) return change.error();
  if (!files_) return {};
  for (const uint64_t dropped : change.value().dropped) files_->write(dropped, "");
  const uint64_t number = change.value().kept;
  if (const std::string* kept = shelf_.find(number)) files_->write(number, *kept);
  return {};
}

void Reports::offer(base::Instant now) {
  next_offer_ = now + kOfferInterval;
  bytes_to_observers_ = 0;
  const std::vector<uint64_t> numbers = shelf_.offer();
  if (numbers.empty()) return;
  membership_.send_drill_note(
      {.topic = kOfferTopic, .body = common::loose::dump({{"numbers", numbers}})});
}

void Reports::on_note(const member::DrillNote& note, base::Instant now) {
  if (!note.is_trusted) return;
  if (note.topic == kFetchTopic) return hand_out(note);
  if (note.topic == kOfferTopic && now >= source_until_) {
    const common::loose::Json offered = common::loose::parse(note.body);
    wanted_.clear();
    for (const common::loose::Json& number : common::loose::list(offered, "numbers")) {
      if (wanted_.size() < Shelf::kMostReports) wanted_.push_back(common::loose::count(number));
    }
    source_ = note.from;
    fetch_next(now);
  } else if (note.topic == member::kReportTopic && note.from == source_) {
    const auto heading = read_heading(note.body);
    if (heading && shelf_.lacks(heading->number)) keep(note.body);
    fetch_next(now);
  }
}

/// The newest report comes first.
void Reports::fetch_next(base::Instant now) {
  while (!wanted_.empty() && !shelf_.lacks(wanted_.back())) wanted_.pop_back();
  source_until_ = wanted_.empty() ? now : now + kOfferInterval;
  if (wanted_.empty()) return;
  const uint64_t number = wanted_.back();
  wanted_.pop_back();
  membership_.send_drill_note(
      {.to = source_, .topic = kFetchTopic, .body = std::to_string(number)});
}

void Reports::hand_out(const member::DrillNote& note) {
  const std::string* report = shelf_.find(base::parse_integer<uint64_t>(note.body).value_or(0));
  if (report == nullptr) return;
  const auto map = membership_.map();
  if (map->find_member(note.from) == nullptr) {
    if (bytes_to_observers_ >= kBytesToObserversPerOffer) return;
    bytes_to_observers_ += report->size();
  }
  membership_.send_drill_note({.to = note.from, .topic = member::kReportTopic, .body = *report});
}

}  // namespace quorate::drill
