#include "proxy/process/renewal/file_watcher.h"

#include <chrono>
#include <utility>

#include "proxy/common/clock.h"

namespace quorate::process {

namespace {

constexpr std::chrono::seconds kBetweenFileReads{1};
constexpr std::chrono::milliseconds kLongerWhileIdle{3500};  // so it reads at each fifth tick
/// The same files can pass later: a certificate may not be valid yet.
constexpr std::chrono::seconds kBetweenRenewalTries{5};

}  // namespace

void FileWatcher::on_tick(const control::Tick& tick) {
  if (!tick.is_serving || thread_.is_running()) return;
  if (is_outdated()) {
    sources_ = reloader_.sources();
    last_read_.clear();
    incident_tracker_.set_renewal_problems({});
  }
  if (sources_->files.empty() || tick.now < next_read_) return;
  if (tick.is_idle && tick.now < next_read_ + kLongerWhileIdle && last_read_ == sources_->files)
    return;
  thread_.run([this, sources = sources_] {
    return [this, files = read_again(sources->files)] { on_read(files); };
  });
}

void FileWatcher::on_read(const SourceFiles& files) {
  const base::Instant now = common::monotonic_now();
  next_read_ = now + kBetweenFileReads;
  const bool is_stable = std::exchange(last_read_, files) == files;
  if (!is_stable) next_try_ = now;
  if (files == sources_->files) return incident_tracker_.set_renewal_problems({});
  if (!is_stable || now < next_try_) return;
  next_try_ = now + kBetweenRenewalTries;
  thread_.run([this, files, sources = sources_, map = topology_.shared_map()] {
    return [this, renewal = plan_renewal(*sources, files, *map, config::process_environment())] {
      on_planned(renewal);
    };
  });
}

void FileWatcher::on_planned(Renewal renewal) {
  if (is_outdated()) return;
  if (renewal.sources.files != sources_->files) {
    auto why = reloader_.renew(std::move(renewal.sources));
    if (why) renewal.problems.push_back(std::move(*why));
    sources_ = reloader_.sources();
  }
  incident_tracker_.set_renewal_problems(std::move(renewal.problems));
}

}  // namespace quorate::process
