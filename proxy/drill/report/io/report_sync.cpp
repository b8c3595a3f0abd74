#include "proxy/drill/report/io/report_sync.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>
#include <utility>

#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "consensus/storage/posix_directory.h"
#include "consensus/storage/replace_file.h"
#include "proxy/common/background.h"
#include "proxy/common/json_fields.h"
#include "proxy/common/log.h"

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

/// An empty report deletes its file. A file gets its name only when it is complete.
/// Returns the last error, or an empty string.
std::string write_reports(const std::string& path, const std::map<uint64_t, std::string>& reports) {
  auto folder = storage::open_directory(path);
  if (!folder) return storage::to_string(folder.error());
  std::string problem;
  for (const auto& [number, report] : reports) {
    const std::string name = std::to_string(number) + ".json";
    if (report.empty()) {
      std::error_code missing;
      std::filesystem::remove(std::filesystem::path(path) / name, missing);
      continue;
    }
    const auto done = storage::write_and_rename(*folder.value(), "unfinished", name, report);
    if (!done) problem = storage::to_string(done.error());
  }
  const storage::Status synced = folder.value()->sync();
  return synced ? problem : storage::to_string(synced.error());
}

}  // namespace

ReportSync::ReportSync(uv_loop_t* loop, const config::ClusterSettings& settings,
                       member::Membership& membership)
    : loop_(loop),
      membership_(membership),
      is_member_(settings.grouped() && settings.role != config::MemberRole::kObserver) {
  if (settings.data_dir.empty()) return;
  folder_ = settings.data_dir + "/drills";
  std::map<uint64_t, std::filesystem::path> files;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder_, error), end; !error && entry != end;
       entry.increment(error)) {
    const auto number = base::parse_integer<uint64_t>(entry->path().stem().string());
    if (number && entry->path().extension() == ".json") files[*number] = entry->path();
  }
  for (const auto& [number, path] : files) {
    std::string report;
    if (std::filesystem::file_size(path, error) <= limits::kMaxReportBytes) {
      std::ifstream file(path, std::ios::binary);
      report.assign(std::istreambuf_iterator<char>(file), {});
    }
    const auto heading = read_summary(report);
    const bool is_kept =
        heading && heading->number == number && store_report(std::move(report)).ok();
    if (!is_kept) common::log_warn("cannot read a drill's report", {{"file", path.string()}});
  }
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

base::Result<uint64_t, std::string> ReportSync::store_report(std::string report) {
  const auto change = store_.keep(std::move(report));
  if (!change.ok()) return base::Failure{change.error()};
  for (const uint64_t dropped : change.value().dropped) save(dropped, "");
  return change.value().kept;
}

std::optional<std::string> ReportSync::keep(std::string report) {
  const auto number = store_report(std::move(report));
  if (!number.ok()) return number.error();
  if (const std::string* kept = store_.find(number.value())) save(number.value(), *kept);
  return std::nullopt;
}

void ReportSync::save(uint64_t number, const std::string& report) {
  if (folder_.empty()) return;
  unsaved_[number] = report;
  if (!is_writing_) write_unsaved();
}

void ReportSync::write_unsaved() {
  is_writing_ = true;
  common::run_in_background<std::string>(
      loop_, [this, batch = std::exchange(unsaved_, {})] { return write_reports(folder_, batch); },
      [this](const std::string& problem) {
        is_writing_ = false;
        if (!problem.empty()) common::log_warn("cannot save a drill's report", {{"why", problem}});
        if (!unsaved_.empty()) write_unsaved();
      });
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
