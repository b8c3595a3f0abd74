#include "proxy/cli/change/await_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "consensus/base/error.h"
#include "proxy/admin/status_reply.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using namespace std::chrono_literals;

constexpr uint32_t kBarWidth = 30;
/// A reachable backend is admitted within this time.
constexpr double kStallSeconds = 5;
/// The command gives up after this many failed polls in a row.
constexpr int kMaxFailedPolls = 40;

const admin::PoolReply* quorum_pool_named(const admin::StatusReply& status,
                                          const std::string& name) {
  const auto pool = std::ranges::find(status.pools, name, &admin::PoolReply::name);
  return pool != status.pools.end() && pool->replication ? &*pool : nullptr;
}

bool keeps_a_backend_that_is_down(const admin::PoolReply& pool) {
  return std::ranges::any_of(pool.backends, [](const admin::BackendReply& backend) {
    return backend.state != admin::BackendStatus::kDraining && !backend.connected;
  });
}

/// Returns the hint of `quorate status` if the pool has lost its majority, or "".
std::string hint_to_recover(const admin::StatusReply& status, const std::string& pool) {
  for (const admin::IncidentReply& incident : status.incidents.active) {
    if (incident.pool == pool && base::tells_of(incident.command, base::ErrorKind::kNeedsRecovery))
      return incident.next;
  }
  return {};
}

/// Returns a line for each backend that cannot receive keys. Each reason is returned once.
std::string new_refusals(const admin::PoolReply& pool, std::set<std::string>& printed) {
  std::string lines;
  for (const admin::BackendReply& backend : pool.backends) {
    if (!backend.copy_failure.empty() && printed.insert(backend.address).second) {
      lines += fmt::format("copies fail at {}: {}{}\n", backend.address, backend.copy_failure,
                           backend.client_data.empty() ? "" : "; " + backend.client_data);
    }
    const std::string line =
        fmt::format("{} cannot receive keys: {}\n", backend.address, backend.refusal);
    if (!backend.refusal.empty() && printed.insert(line).second) lines += line;
  }
  return lines;
}

}  // namespace

void MoveProgress::on_left(uint32_t left, uint32_t held, double seconds) {
  if (left > max_) {
    max_ = left;
    began_ = seconds;
  }
  if (left != held || left != left_) stalled_since_ = seconds;
  left_ = left;
  copied_ = 0;
  held_ = held;
  now_ = seconds;
}

void MoveProgress::on_copied(uint64_t copied) {
  copied_ = left_ > held_ ? std::min(copied, left_ - held_ - 1) : 0;
  // The move may have begun before this command.
  if (now_ == began_) done_before_ = copied_;
}

void MoveProgress::on_done(uint64_t done, uint64_t total, double seconds) {
  if (max_ == 0 || done < max_ - left_) {
    done_before_ = done;
    began_ = seconds;
  }
  max_ = std::max(done, total);
  left_ = max_ - done;
  now_ = seconds;
}

bool MoveProgress::is_stalled() const {
  return left_ == held_ && now_ - stalled_since_ >= kStallSeconds;
}

double MoveProgress::share() const {
  return max_ == 0 ? 1 : static_cast<double>(done()) / static_cast<double>(max_);
}

std::string MoveProgress::text(uint32_t width) const {
  const auto full = static_cast<uint32_t>(share() * width);
  std::string line = "[" + std::string(full, '#') + std::string(width - full, '.') + "]";
  line += fmt::format(" {:3.0f} %  {} of {} {}", share() * 100, done(), max_, unit_);
  const double passed = now_ - began_;
  const double rate =
      passed > 0 && done() > done_before_ ? static_cast<double>(done() - done_before_) / passed : 0;
  if (rate > 0) {
    line += fmt::format(", {:.0f}/s, {:.0f} s left", rate,
                        static_cast<double>(left_ - copied_ - held_) / rate);
  }
  if (held_ > 0) line += fmt::format(", {} wait for a backend", held_);
  return line;
}

int await_moves(const AwaitOptions& options, std::ostream& err) {
  JobStatus lost{.exit_code = kExitUnreachable,
                 .message = "quorate: " + options.admin +
                            " no longer reports the progress of pool " + options.pool +
                            "; data keeps moving in the background\n"};
  MoveProgress progress;
  std::set<std::string> printed;
  int failed_polls = 0;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const auto status = poll_status(options.admin);
    if (!status) return ++failed_polls < kMaxFailedPolls ? JobStatus{} : lost;
    failed_polls = 0;
    const admin::PoolReply* pool = quorum_pool_named(*status, options.pool);
    if (pool == nullptr) return lost;
    if (status->cluster.applied < options.index) return {};
    const admin::SlotCountsReply& slots = pool->replication->slots;
    progress.on_left(static_cast<uint32_t>(slots.total - slots.in_place),
                     static_cast<uint32_t>(slots.held),
                     std::chrono::duration<double>(waited).count());
    progress.on_copied(slots.copied);
    JobStatus now{.progress = progress.text(kBarWidth), .message = new_refusals(*pool, printed)};
    if (!pool->save.empty()) now.progress += "; " + config::printable(pool->save);
    const std::string hint = hint_to_recover(*status, options.pool);
    const bool waits_for_all =
        options.all && !(options.ends_if_one_is_down && keeps_a_backend_that_is_down(*pool));
    if (options.ends_if_one_is_down && !hint.empty()) {
      now.message +=
          "quorate: the new server is in the pool, but no slot moves without a majority\nnext: " +
          config::printable(hint) + "\n";
      now.exit_code = kExitFailed;
    } else if (!options.all && slots.frozen != 0 && !hint.empty()) {
      now.message +=
          "quorate: the slots have lost their majority again\nnext: " + config::printable(hint) +
          "\n";
      now.exit_code = kExitFailed;
    } else if (progress.is_done()) {
      now.exit_code = kExitOk;
    } else if (!waits_for_all && progress.is_stalled()) {
      now.message += fmt::format("{} slots have fewer replicas until more backends are available\n",
                                 progress.held());
      now.exit_code = kExitOk;
    }
    return now;
  };
  return await_job({.poll = poll, .interval = 250ms, .redraws = options.terminal}, err);
}

}  // namespace quorate::cli
