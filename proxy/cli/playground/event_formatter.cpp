#include "proxy/cli/playground/event_formatter.h"

#include <fmt/format.h>

#include <utility>

#include "consensus/base/format.h"

namespace quorate::cli::playground {

namespace {

/// A later event is not taken for the effect of a key.
constexpr int64_t kLongestEffectMs = 20'000;

}  // namespace

EventFormatter::EventFormatter(std::map<std::string, std::string> servers, int64_t now_ms)
    : servers_(std::move(servers)), began_ms_(now_ms) {
  for (const auto& [address, name] : servers_) told_[address].state = "in_use";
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
  if (event.kind == "ejected" || event.kind == "in_use") {
    const auto server = servers_.find(event.backend);
    if (server == servers_.end() || !is_news(event.backend, event.kind, time_ms)) return {};
    if (event.kind == "in_use") {
      return fmt::format("server {} is in use again{}", server->second, after(time_ms));
    }
    std::string text = fmt::format("server {} is out{}", server->second, after(time_ms));
    if (event.seen_by.empty()) return text;
    return fmt::format("{}: proxies {} saw it fail", text, fmt::join(event.seen_by, " and "));
  }
  if (event.kind == "leader" && is_news("leader", event.member, time_ms)) {
    return fmt::format("proxy {} is the leader{}", event.member, after(time_ms));
  }
  const bool is_drill = event.kind == "drill_began" || event.kind == "fault_began" ||
                        event.kind == "fault_ended" || event.kind == "drill_ended";
  if (!is_drill || !is_news("drill", event.kind, time_ms)) return {};
  if (event.kind.starts_with("fault")) key_ms_ = time_ms;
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
