#include "proxy/drill/report/io/report_sync.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/common/json_fields.h"

namespace quorate::drill {

namespace {

constexpr const char* kOfferTopic = "reports";
constexpr const char* kFetchTopic = "fetch";

/// The report of a drill that has ended gets this long to arrive.
constexpr std::chrono::seconds kReportTimeout{5};
constexpr std::chrono::seconds kOfferInterval{1};
/// The drill links close this long after a drill.
constexpr std::chrono::seconds kOfferTime{60};
/// Thousands of observers may fetch at once. Those that get nothing ask again at the next offer.
constexpr size_t kBytesToObserversPerOffer = size_t{4} << 20;

struct ReportOffer {
  std::vector<uint64_t> numbers{};

  JSON_FIELDS(at_most_items(ReportStore::kMaxReports, numbers))
};

}  // namespace

ReportSync::ReportSync(uv_loop_t* loop, const config::ClusterSettings& settings,
                       member::Membership& membership)
    : membership_(membership),
      is_member_(settings.grouped() && settings.role != config::MemberRole::kObserver) {
  if (settings.data_dir.empty()) return;
  files_.emplace(loop, settings.data_dir);
  files_->read([this](uint64_t number, std::string report) {
    const auto heading = read_summary(report);
    if (!heading || heading->number != number) return false;
    const auto change = store_.keep(std::move(report));
    if (!change.ok()) return false;
    for (const uint64_t dropped : change.value().dropped) files_->write(dropped, "");
    return true;
  });
}

void ReportSync::update(const std::optional<control::RunningDrill>& running, base::Instant now) {
  if (running) {
    awaited_[running->number] = {{.number = running->number,
                                  .title = running->title,
                                  .by = running->by,
                                  .began_ms = running->began_ms},
                                 now + kReportTimeout};
    if (is_member_) offer_until_ = now + kOfferTime;
  }
  std::erase_if(awaited_, [&](const auto& entry) {
    if (now < entry.second.until) return false;
    if (store_.find(entry.first) == nullptr) keep(abandoned_report(entry.second.heading));
    return true;
  });
  if (now >= next_offer_ && now < offer_until_) offer(now);
}

std::optional<std::string> ReportSync::publish(std::string report, base::Instant now) {
  if (auto refusal = keep(std::move(report))) return refusal;
  offer_until_ = now + kOfferTime;
  offer(now);
  return std::nullopt;
}

uint64_t ReportSync::highest_number() const {
  const uint64_t kept = store_.highest_number();
  return awaited_.empty() ? kept : std::max(kept, awaited_.rbegin()->first);
}

std::optional<std::string> ReportSync::keep(std::string report) {
  const auto change = store_.keep(std::move(report));
  if (!change.ok()) return change.error();
  if (!files_) return std::nullopt;
  for (const uint64_t dropped : change.value().dropped) files_->write(dropped, "");
  const uint64_t number = change.value().kept;
  if (const std::string* kept = store_.find(number)) files_->write(number, *kept);
  return std::nullopt;
}

void ReportSync::offer(base::Instant now) {
  next_offer_ = now + kOfferInterval;
  bytes_to_observers_ = 0;
  const ReportOffer offered{store_.offer()};
  if (offered.numbers.empty()) return;
  membership_.send_drill_message({.topic = kOfferTopic, .body = common::write_json(offered)});
}

void ReportSync::on_message(const member::DrillMessage& message, base::Instant now) {
  if (!message.is_trusted) return;
  if (message.topic == kFetchTopic) return hand_out(message);
  if (message.topic == kOfferTopic && now >= source_until_) {
    wanted_ = common::read_json_loosely<ReportOffer>(message.body).numbers;
    source_ = message.from;
    fetch_next(now);
  } else if (message.topic == member::kReportTopic && message.from == source_) {
    const auto heading = read_summary(message.body);
    if (heading && store_.lacks(heading->number)) keep(message.body);
    fetch_next(now);
  }
}

/// The newest report comes first.
void ReportSync::fetch_next(base::Instant now) {
  while (!wanted_.empty() && !store_.lacks(wanted_.back())) wanted_.pop_back();
  source_until_ = wanted_.empty() ? now : now + kOfferInterval;
  if (wanted_.empty()) return;
  const uint64_t number = wanted_.back();
  wanted_.pop_back();
  membership_.send_drill_message(
      {.to = source_, .topic = kFetchTopic, .body = std::to_string(number)});
}

void ReportSync::hand_out(const member::DrillMessage& message) {
  const std::string* report = store_.find(base::parse_integer<uint64_t>(message.body).value_or(0));
  if (report == nullptr) return;
  const auto map = membership_.map();
  if (map->find_member(message.from) == nullptr) {
    if (bytes_to_observers_ >= kBytesToObserversPerOffer) return;
    bytes_to_observers_ += report->size();
  }
  membership_.send_drill_message(
      {.to = message.from, .topic = member::kReportTopic, .body = *report});
}

}  // namespace quorate::drill
