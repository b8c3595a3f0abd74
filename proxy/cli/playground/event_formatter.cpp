#include "proxy/cli/playground/event_formatter.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "consensus/base/format.h"
#include "proxy/control/timeline/timeline.h"

namespace quorate::cli::playground {

namespace {

/// A later event is not taken for the effect of a key.
constexpr int64_t kLongestEffectMs = 20'000;

}  // namespace

EventFormatter::EventFormatter(std::map<std::string, std::string> servers, int64_t now_ms)
    : servers_(std::move(servers)), began_ms_(now_ms) {
  for (const auto& [address, name] : servers_)
    told_[address].state = to_string(control::EventKind::kInUse);
}

std::string EventFormatter::with_names(std::string text) const {
  for (const auto& [address, name] : servers_) {
    for (size_t at = text.find(address); at != std::string::npos; at = text.find(address, at)) {
      text.replace(at, address.size(), "server " + name);
    }
  }
  return text;
}

std::string EventFormatter::tell(const admin::EventReply& event) {
  const auto time_ms = static_cast<int64_t>(event.time_ms);
  if (time_ms < began_ms_) return {};
  using enum control::EventKind;
  const auto is = [&event](control::EventKind kind) { return event.kind == to_string(kind); };
  if (is(kEjected) || is(kInUse)) {
    const auto server = servers_.find(event.backend);
    if (server == servers_.end() || !is_news(event.backend, event.kind, time_ms)) return {};
    if (is(kInUse)) {
      return fmt::format("server {} is in use again{}", server->second, after(time_ms));
    }
    std::string text = fmt::format("server {} is out{}", server->second, after(time_ms));
    if (event.seen_by.empty()) return text;
    return fmt::format("{}: proxies {} saw it fail", text, fmt::join(event.seen_by, " and "));
  }
  if (is(kLeader) && is_news("leader", event.member, time_ms)) {
    return fmt::format("proxy {} is the leader{}", event.member, after(time_ms));
  }
  const bool is_fault = is(kFaultBegan) || is(kFaultEnded);
  const bool is_drill = is_fault || is(kDrillBegan) || is(kDrillEnded);
  if (!is_drill || !is_news("drill", event.kind, time_ms)) return {};
  if (is_fault) key_ms_ = time_ms;
  return event.text;
}

bool EventFormatter::is_news(const std::string& subject, const std::string& state,
                             int64_t time_ms) {
  Told& told = told_[subject];
  if (time_ms <= told.time_ms || state == told.state) return false;
  told = {time_ms, state};
  return true;
}

std::string EventFormatter::after(int64_t time_ms) const {
  const int64_t passed = time_ms - key_ms_;
  if (passed < 0 || passed > kLongestEffectMs) return {};
  return " after " + base::format_duration_ms(passed);
}

}  // namespace quorate::cli::playground
