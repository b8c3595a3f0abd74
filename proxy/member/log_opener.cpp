#include "proxy/member/log_opener.h"

#include <chrono>
#include <utility>

#include "consensus/storage/posix_directory.h"

namespace quorate::member {

namespace {

constexpr base::Duration kLongestReopening = std::chrono::seconds(5);

/// Returns nullopt if the directory is locked. A failure is for stopped().
std::optional<base::Result<DataDir, base::Error>> read_if_writable(
    const config::ClusterSettings& settings, bool is_member) {
  auto opened = storage::open_directory(settings.data_dir);
  if (!opened && opened.error().kind == storage::ErrorKind::kLocked) return std::nullopt;
  if (!opened) return base::Failure{disk_failure(opened.error())};
  storage::Directory& directory = *opened.value();
  if (auto stop = final_stop_in(directory)) return base::Failure{*std::move(stop)};
  // The disk may only be unmounted for its repair, so no new log may begin here.
  if (const auto identity = read_identity(directory); is_member && identity && !identity.value()) {
    return base::Failure{base::error_of(base::ErrorKind::kDataDirIsEmpty)};
  }
  if (const auto error = try_disk(directory)) return base::Failure{disk_failure(*error)};
  auto found = read_data_dir(std::move(opened).value(), settings);
  if (!found)
    return base::Failure{base::error_of(base::ErrorKind::kDiskFailed, {": " + found.error()})};
  return std::move(found).value();
}

bool is_of_disk(base::ErrorKind kind) {
  using enum base::ErrorKind;
  return kind == kDiskFailed || kind == kDiskIsFull || kind == kDiskIsStalled ||
         kind == kDataDirIsEmpty;
}

}  // namespace

LogOpener::Opened LogOpener::open(bool may_be_locked) {
  auto directory = storage::open_directory(settings_.data_dir);
  if (!directory) {
    if (directory.error().kind == storage::ErrorKind::kLocked && may_be_locked)
      return std::optional<DataDir>();
    return base::Failure{storage::to_string(directory.error())};
  }
  if (auto stop = final_stop_in(*directory.value())) stopped_ = std::move(stop);
  if (stopped_ && is_final_stop(stopped_->kind)) return base::Failure{stopped_->text};
  auto found = read_data_dir(std::move(directory).value(), settings_);
  if (!found) return base::Failure{found.error()};
  return std::optional(std::move(found).value());
}

LogOpener::Opened LogOpener::reopen(bool is_member, base::Instant now) {
  reopening_since_ = reopening_since_.value_or(now);
  if (reopened_.valid() &&
      reopened_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    if (auto found = reopened_.get()) {
      reopening_since_.reset();
      if (found->ok()) return std::optional(std::move(*found).value());
      stopped_ = found->error();
      return base::Failure{stopped_->text};
    }
  }
  // A write that does not end also keeps the lock of an earlier Voter, or of a killed process.
  if (now - *reopening_since_ >= kLongestReopening)
    stopped_ = base::error_of(base::ErrorKind::kDiskIsStalled);
  if (!reopened_.valid())
    reopened_ = std::async(std::launch::async, read_if_writable, settings_, is_member);
  return std::optional<DataDir>();
}

void LogOpener::test_disk() {
  const auto directory = storage::open_directory(settings_.data_dir);
  if (!directory || stopped_) return;
  if (const auto error = try_disk(*directory.value())) stopped_ = disk_failure(*error);
}

bool LogOpener::is_locked() const {
  const auto directory = storage::open_directory(settings_.data_dir);
  return !directory && directory.error().kind == storage::ErrorKind::kLocked;
}

std::string LogOpener::refusal_for_peers() const {
  using enum base::ErrorKind;
  const base::ErrorKind kind = stopped_.value_or(base::Error()).kind;
  if (kind == kDiskIsStalled || is_final_stop(kind)) return base::text_of(kind);
  if (kind == kDiskIsFull) return base::text_of(kDiskIsFull, {""});
  return is_of_disk(kind) ? base::text_of(kDiskFailed, {""}) : base::text_of(kStopped);
}

bool LogOpener::on_voter_stopped(const base::Error& why) {
  const bool is_of_directory = is_of_disk(why.kind) || is_final_stop(why.kind);
  if (is_of_directory || stopped_) stopped_ = why;
  return is_of_directory;
}

}  // namespace quorate::member
