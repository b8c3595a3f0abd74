#include "proxy/control/faults/fault.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <utility>

#include "proxy/common/json_fields.h"

namespace quorate::control {

namespace {

constexpr uint64_t kLongestMs = uint64_t{24} * 3600 * 1000;

int64_t whole_ms(base::Duration duration) { return duration / std::chrono::milliseconds(1); }

bool is_share(double value) { return value >= 0 && value <= 1; }

}  // namespace

JSON_NAMES(FaultKind, "dead", "frozen", "slow", "flaky", "corrupt", "rollback")
JSON_FIELDS_OF(Fault, defaulted(self.drill), self.kind,
               defaulted(named("delay_ms", at_most(kLongestMs, self.delay))),
               defaulted(self.failing), defaulted(self.clients), defaulted(self.backends),
               defaulted(self.zone), defaulted(self.proxies), defaulted(self.side_a),
               defaulted(self.side_b), named("length_ms", at_most(kLongestMs, self.length)),
               defaulted(self.ends_ms))

std::string_view to_string(FaultKind kind) { return common::json_name(kind); }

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

std::string encode(const Fault& fault) { return common::write_json(fault); }

std::optional<Fault> decode_fault(std::string_view text) {
  auto read = common::read_json<Fault>(text);
  if (!read || read.value().length == base::Duration{}) return std::nullopt;
  Fault fault = std::move(read).value();
  const int targets = !fault.backends.empty() + !fault.zone.empty() + !fault.proxies.empty() +
                      !fault.side_a.empty();
  if (targets != 1 || fault.side_a.empty() != fault.side_b.empty() || !is_share(fault.failing) ||
      !is_share(fault.clients)) {
    return std::nullopt;
  }
  return fault;
}

std::optional<std::string> refusal_for_share(const Fault& fault, const std::string& pool,
                                             cluster::Consistency consistency) {
  if (fault.clients == 1 || !fault.proxies.empty() || !cluster::is_quorum(consistency))
    return std::nullopt;
  return "--clients has no meaning for a backend of the pool " + pool +
         ": the owner of a key asks its servers for all clients together, so a server cannot "
         "fail for some of them";
}

}  // namespace quorate::control
