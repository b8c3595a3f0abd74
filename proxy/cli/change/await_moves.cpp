#include "proxy/cli/change/await_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <set>
#include <sstream>
#include <thread>

#include "proxy/cli/admin_client.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using namespace std::chrono_literals;
using Json = nlohmann::ordered_json;
using Clock = std::chrono::steady_clock;

constexpr auto kPollInterval = 250ms;
constexpr auto kLineInterval = 5s;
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
    if (at(incident, "pool") == pool && at(incident, "command").starts_with("quorate pool recover"))
      return at(incident, "next");
  }
  return {};
}

/// Prints why a backend cannot receive keys. Each reason is printed once.
void print_refusals(const Json& pool, std::set<std::string>& printed, std::ostream& err) {
  for (const Json& backend : pool.at("backends")) {
    const std::string failure = backend.value("copy_failure", "");
    if (!failure.empty() && printed.insert(backend.value("address", "")).second) {
      err << "\ncopies fail at " << backend.value("address", "") << ": " << failure << "\n";
    }
    const std::string why = backend.value("refusal", "");
    if (why.empty()) continue;
    const std::string line =
        fmt::format("{} cannot receive keys: {}", backend.value("address", ""), why);
    if (printed.insert(line).second) err << "\n" << line << "\n";
  }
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
  const double rate = passed > 0 ? (max_ - left_) / passed : 0;
  if (rate > 0) line += fmt::format(", {:.0f}/s, {:.0f} s left", rate, (left_ - held_) / rate);
  if (held_ > 0) line += fmt::format(", {} wait for a backend", held_);
  return line;
}

int await_moves(const AwaitOptions& options, std::ostream& err) {
  MoveProgress progress;
  std::set<std::string> printed;
  const auto began = Clock::now();
  auto next_line = began + kLineInterval;
  for (int failed_polls = 0; failed_polls < kMaxFailedPolls;
       std::this_thread::sleep_for(kPollInterval)) {
    std::ostringstream ignored;
    const AdminAnswer answer = admin_get(options.admin, "/api/v1/status", ignored);
    if (answer.exit_code != kExitOk || answer.status != 200 || !answer.body.is_object()) {
      ++failed_polls;
      continue;
    }
    failed_polls = 0;
    const Json* pool = pool_of(answer.body, options.pool);
    if (pool == nullptr) break;
    if (answer.body.at("cluster").value("applied", uint64_t{0}) < options.index) continue;
    const Json& slots = pool->at("replication").at("slots");
    const auto now = Clock::now();
    progress.on_left(slots.value("total", 0u) - slots.value("in_place", 0u),
                     slots.value("held", 0u), std::chrono::duration<double>(now - began).count());
    if (options.terminal) {
      err << "\r" << progress.text(kBarWidth) << "\x1b[K" << std::flush;
    } else if (now >= next_line) {
      next_line = now + kLineInterval;
      err << progress.text(kBarWidth) << "\n";
    }
    print_refusals(*pool, printed, err);
    if (const std::string hint = hint_to_recover(answer.body, options.pool);
        options.ends_if_one_is_down && !hint.empty()) {
      err << "\nquorate: the new server is in the pool, but no slot moves without a "
             "majority\nnext: "
          << config::printable(hint) << "\n";
      return kExitFailed;
    }
    const bool waits_for_all =
        options.all && !(options.ends_if_one_is_down && keeps_a_backend_that_is_down(*pool));
    if (!progress.is_done() && (waits_for_all || !progress.is_stalled())) continue;
    if (options.terminal) err << "\n";
    if (!progress.is_done()) {
      err << progress.held() << " slots have fewer replicas until more backends are available\n";
    }
    return kExitOk;
  }
  err << "quorate: " << options.admin << " no longer reports the progress of pool " << options.pool
      << "; data keeps moving in the background\n";
  return kExitUnreachable;
}

}  // namespace quorate::cli
