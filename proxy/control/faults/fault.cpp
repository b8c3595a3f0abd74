#include "proxy/control/faults/fault.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include <nlohmann/json.hpp>

namespace quorate::control {

namespace {

constexpr const char* kKindNames[] = {"dead", "frozen", "slow", "flaky", "corrupt", "rollback"};
constexpr int64_t kLongestMs = int64_t{24} * 3600 * 1000;

int64_t whole_ms(base::Duration duration) { return duration / std::chrono::milliseconds(1); }

bool is_share(double value) { return value >= 0 && value <= 1; }

}  // namespace

const char* to_string(FaultKind kind) { return kKindNames[static_cast<size_t>(kind)]; }

std::string describe(const Fault& fault) {
  if (!fault.side_a.empty()) {
    return fmt::format("{} cut off from {}", fmt::join(fault.side_a, ","),
                       fmt::join(fault.side_b, ","));
  }
  std::string text = !fault.zone.empty() ? "zone " + fault.zone
                     : !fault.proxies.empty()
                         ? fmt::format("proxy {}", fmt::join(fault.proxies, ","))
                         : fmt::format("backend {}", fmt::join(fault.backends, ","));
  text += fmt::format(" {}", to_string(fault.kind));
  if (fault.kind == FaultKind::kSlow) text += fmt::format(" by {}ms", whole_ms(fault.delay));
  if (fault.kind == FaultKind::kFlaky) text += fmt::format(" at {:g}%", fault.failing * 100);
  if (fault.clients < 1) text += fmt::format(" for {:g}% of the clients", fault.clients * 100);
  return text;
}

const Fault* worse_of(const Fault* first, const Fault& second) {
  const auto rank = [](const Fault& fault) { return std::pair(fault.clients < 1, fault.kind); };
  return first == nullptr || rank(second) < rank(*first) ? &second : first;
}

std::string encode(const Fault& fault) {
  const nlohmann::ordered_json json = {{"drill", fault.drill},
                                       {"kind", to_string(fault.kind)},
                                       {"delay_ms", whole_ms(fault.delay)},
                                       {"failing", fault.failing},
                                       {"clients", fault.clients},
                                       {"backends", fault.backends},
                                       {"zone", fault.zone},
                                       {"proxies", fault.proxies},
                                       {"side_a", fault.side_a},
                                       {"side_b", fault.side_b},
                                       {"length_ms", whole_ms(fault.length)},
                                       {"ends_ms", fault.ends_ms}};
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::optional<Fault> decode_fault(std::string_view text) try {
  using Names = std::vector<std::string>;
  const auto json = nlohmann::ordered_json::parse(text);
  const auto* kind = std::ranges::find(kKindNames, json.at("kind").get<std::string>());
  const auto delay_ms = json.value("delay_ms", int64_t{0});
  const auto length_ms = json.at("length_ms").get<int64_t>();
  if (kind == std::end(kKindNames) || delay_ms < 0 || delay_ms > kLongestMs || length_ms <= 0 ||
      length_ms > kLongestMs) {
    return std::nullopt;
  }
  Fault fault{.drill = json.value("drill", uint64_t{0}),
              .kind = static_cast<FaultKind>(kind - kKindNames),
              .delay = std::chrono::milliseconds(delay_ms),
              .failing = json.value("failing", 0.0),
              .clients = json.value("clients", 1.0),
              .backends = json.value("backends", Names{}),
              .zone = json.value("zone", ""),
              .proxies = json.value("proxies", Names{}),
              .side_a = json.value("side_a", Names{}),
              .side_b = json.value("side_b", Names{}),
              .length = std::chrono::milliseconds(length_ms),
              .ends_ms = json.value("ends_ms", int64_t{0})};
  const int targets = !fault.backends.empty() + !fault.zone.empty() + !fault.proxies.empty() +
                      !fault.side_a.empty();
  if (targets != 1 || fault.side_a.empty() != fault.side_b.empty() || !is_share(fault.failing) ||
      !is_share(fault.clients)) {
    return std::nullopt;
  }
  return fault;
} catch (const nlohmann::json::exception&) {
  return std::nullopt;
}

}  // namespace quorate::control
