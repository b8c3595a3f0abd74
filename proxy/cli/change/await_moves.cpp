#include "proxy/cli/change/await_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "consensus/base/error.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using namespace std::chrono_literals;
using Json = nlohmann::ordered_json;

constexpr uint32_t kBarWidth = 30;
/// A reachable backend is admitted within this time.
constexpr double kStallSeconds = 5;
/// The command gives up after this many failed polls in a row.
constexpr int kMaxFailedPolls = 40;

const Json* pool_of(const Json& status, const std::string& name) {
  for (const Json& pool : status.at("pools")) {
    if (pool.value("name", "") == name && pool.contains("replication")) return &pool;
  }
  return nullptr;
}

bool keeps_a_backend_that_is_down(const Json& pool) {
  return std::ranges::any_of(pool.at("backends"), [](const Json& backend) {
    return backend.value("state", "") != "draining" && !backend.value("connected", true);
  });
}

/// Returns the hint of `quorate status` if the pool has lost its majority, or "".
std::string hint_to_recover(const Json& status, const std::string& pool) {
  for (const Json& incident :
       status.value("incidents", Json::object()).value("active", Json::array())) {
    if (at(incident, "pool") == pool &&
        base::tells_of(at(incident, "command"), base::ErrorKind::kNeedsRecovery))
      return at(incident, "next");
  }
  return {};
}

/// Returns a line for each backend that cannot receive keys. Each reason is returned once.
std::string new_refusals(const Json& pool, std::set<std::string>& printed) {
  std::string lines;
  for (const Json& backend : pool.at("backends")) {
    const std::string address = backend.value("address", "");
    const std::string failure = backend.value("copy_failure", "");
    if (!failure.empty() && printed.insert(address).second) {
      const std::string data = backend.value("client_data", "");
      lines += fmt::format("copies fail at {}: {}{}\n", address, failure,
                           data.empty() ? "" : "; " + data);
    }
    const std::string why = backend.value("refusal", "");
    const std::string line = fmt::format("{} cannot receive keys: {}\n", address, why);
    if (!why.empty() && printed.insert(line).second) lines += line;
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
  held_ = held;
  now_ = seconds;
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
  return max_ == 0 ? 1 : static_cast<double>(max_ - left_) / static_cast<double>(max_);
}

std::string MoveProgress::text(uint32_t width) const {
  const auto full = static_cast<uint32_t>(share() * width);
  std::string line = "[" + std::string(full, '#') + std::string(width - full, '.') + "]";
  line += fmt::format(" {:3.0f} %  {} of {} {}", share() * 100, max_ - left_, max_, unit_);
  const double passed = now_ - began_;
  const double rate = passed > 0 ? static_cast<double>(max_ - left_ - done_before_) / passed : 0;
  if (rate > 0) {
    line +=
        fmt::format(", {:.0f}/s, {:.0f} s left", rate, static_cast<double>(left_ - held_) / rate);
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
    const Json* pool = pool_of(*status, options.pool);
    if (pool == nullptr) return lost;
    if (applied_index(*status) < options.index) return {};
    const Json& slots = pool->at("replication").at("slots");
    progress.on_left(slots.value("total", 0u) - slots.value("in_place", 0u),
                     slots.value("held", 0u), std::chrono::duration<double>(waited).count());
    JobStatus now{.progress = progress.text(kBarWidth), .message = new_refusals(*pool, printed)};
    const std::string hint = hint_to_recover(*status, options.pool);
    const bool waits_for_all =
        options.all && !(options.ends_if_one_is_down && keeps_a_backend_that_is_down(*pool));
    if (options.ends_if_one_is_down && !hint.empty()) {
      now.message +=
          "quorate: the new server is in the pool, but no slot moves without a majority\nnext: " +
          config::printable(hint) + "\n";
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
