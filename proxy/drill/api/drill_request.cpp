#include "proxy/drill/api/drill_request.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "proxy/control/faults/active_faults.h"
#include "proxy/control/faults/fault.h"

namespace quorate::drill {

JSON_NAMES(DrillRequest::Kind, "begin", "fault", "lift", "alive", "end", "stop")

namespace {

constexpr size_t kLongestTitle = 512;
constexpr size_t kLongestSender = 200;
constexpr size_t kLongestRequestId = 64;
constexpr uint64_t kLongestDrillMs = uint64_t{24} * 3600 * 1000;

/// Returns true if a terminal only prints the UTF-8 text. U+0080 to U+009F are controls, too.
bool is_plain(std::string_view text) {
  unsigned char before = 0;
  for (const char one : text) {
    const auto byte = static_cast<unsigned char>(one);
    if (byte < 0x20 || byte == 0x7f || (before == 0xc2 && byte < 0xa0)) return false;
    before = byte;
  }
  return true;
}

/// A request as its sender has written it.
struct RequestBody {
  std::optional<DrillRequest::Kind> kind{};
  std::optional<std::string> id{};
  std::string title{};
  std::optional<std::string> by{};
  uint64_t length_ms = 0;
  uint64_t number = 0;
  common::RawJson fault{};

  JSON_FIELDS(named("do", kind), omit_empty(id), omit_empty(title), omit_empty(by),
              omit_empty(length_ms), omit_empty(at_most(INT64_MAX, number)), omit_empty(fault))
};

/// Checks the fields of a request, and keeps the first problem.
class RequestCheck {
 public:
  std::string text(const char* key, std::string value, size_t longest) {
    if (value.empty() || value.size() > longest || !is_plain(value)) {
      note(fmt::format("\"{}\" must be a text of 1 to {} bytes without control characters", key,
                       longest));
    }
    return value;
  }

  uint64_t count(const char* key, uint64_t value, uint64_t max) {
    if (value == 0 || value > max) {
      note(fmt::format("\"{}\" must be a whole number from 1 to {}", key, max));
    }
    return value;
  }

  control::Fault fault(const common::RawJson& value) {
    if (auto fault = control::decode_fault(value.text)) return std::move(*fault);
    note(
        "\"fault\" needs a kind (dead, frozen, slow, flaky, corrupt, rollback), a length_ms of "
        "at most 24 h, shares from 0 to 1, and one target: backends, zone, proxies, or side_a with "
        "side_b");
    return {};
  }

  const std::string& problem() const { return problem_; }

 private:
  void note(std::string problem) {
    if (problem_.empty()) problem_ = std::move(problem);
  }

  std::string problem_;
};

std::optional<std::string> first_unknown(const char* what, const std::vector<std::string>& names,
                                         const std::set<std::string>& known) {
  for (const std::string& name : names) {
    if (name.size() > kLongestTitle || !is_plain(name)) return fmt::format("invalid {}", what);
    if (!known.contains(name)) return fmt::format("there is no {} \"{}\"", what, name);
  }
  return std::nullopt;
}

std::optional<std::string> refusal_for_answers(const control::Fault& fault,
                                               const Targets& targets) {
  if (fault.backends.empty()) return "corrupt and rollback need backends as their target";
  for (const std::string& address : fault.backends) {
    if (std::ranges::contains(targets.replicas, address, &Targets::Replica::address)) continue;
    return "corrupt and rollback need a server of a quorum or byzantine pool, and " + address +
           " is none";
  }
  return std::nullopt;
}

}  // namespace

std::string encode(const DrillRequest& request) {
  RequestBody body{.kind = request.kind,
                   .title = request.title,
                   .length_ms = request.length_ms,
                   .number = request.number};
  if (!request.request_id.empty()) body.id = request.request_id;
  if (!request.by.empty()) body.by = request.by;
  if (request.kind == DrillRequest::Kind::kFault) body.fault = {control::encode(request.fault)};
  return common::write_json(body);
}

base::Result<DrillRequest, std::string> parse_request(std::string_view body) {
  if (!common::is_json_object(body))
    return base::Failure{std::string("the body must be a JSON object")};
  const auto sent = common::read_json_loosely<RequestBody>(body);
  if (!sent.kind) {
    return base::Failure{
        fmt::format("\"do\" must be one of {}", fmt::join(json_names(DrillRequest::Kind{}), ", "))};
  }
  RequestCheck check;
  DrillRequest request{.kind = *sent.kind};
  if (request.kind == DrillRequest::Kind::kBegin) {
    request.title = check.text("title", sent.title, kLongestTitle);
    request.by = check.text("by", sent.by.value_or(""), kLongestSender);
    request.length_ms =
        static_cast<uint32_t>(check.count("length_ms", sent.length_ms, kLongestDrillMs));
    if (sent.id) request.request_id = check.text("id", *sent.id, kLongestRequestId);
  } else if (request.kind == DrillRequest::Kind::kStop) {
    // A stop must not fail for lack of a name.
    request.by = check.text("by", sent.by.value_or("an operator"), kLongestSender);
  } else {
    request.number = check.count("number", sent.number, INT64_MAX);
  }
  if (request.kind == DrillRequest::Kind::kFault) {
    request.fault = check.fault(sent.fault);
    request.fault.drill = request.number;
    request.fault.ends_ms = 0;
  }
  if (!check.problem().empty()) return base::Failure{check.problem()};
  // The loose reader has passed over an optional field of a wrong type.
  if (const auto exact = common::read_json<RequestBody>(body); !exact)
    return base::Failure{exact.error()};
  return request;
}

std::optional<std::string> refusal_for(const control::Fault& fault, const Targets& targets) {
  if (auto why = first_unknown("backend", fault.backends, targets.backends)) return why;
  if (!fault.zone.empty()) {
    if (auto why = first_unknown("zone", {fault.zone}, targets.zones)) return why;
  }
  for (const auto* names : {&fault.proxies, &fault.side_a, &fault.side_b}) {
    if (auto why = first_unknown("proxy", *names, targets.proxies)) return why;
  }
  const auto both = std::ranges::find_first_of(fault.side_a, fault.side_b);
  if (both != fault.side_a.end()) return "proxy " + *both + " is on both sides of the cut";
  if (fault.changes_answers()) {
    if (auto why = refusal_for_answers(fault, targets)) return why;
  }
  const bool is_total =
      fault.kind == control::FaultKind::kDead || fault.kind == control::FaultKind::kFrozen;
  if (!is_total && !(fault.proxies.empty() && fault.side_a.empty())) {
    return "only backends can be slow or flaky; a proxy is dead, frozen or cut off";
  }
  if (!fault.side_a.empty() && fault.clients < 1) {
    return "--clients has no meaning for a cut: the proxies fail only for each other";
  }
  for (const Targets::Replica& replica : targets.replicas) {
    if (!control::hits_backend(fault, replica.address, replica.zone)) continue;
    auto why = control::refusal_for_share(fault, replica.pool, cluster::Consistency::kQuorum);
    if (why) return why;
  }
  if (fault.kind == control::FaultKind::kSlow && fault.delay == base::Duration{}) {
    return "a slow fault needs a delay of at least 1 ms";
  }
  if (fault.clients == 0 || (fault.kind == control::FaultKind::kFlaky && fault.failing == 0)) {
    return "a share of 0 % would change nothing";
  }
  return std::nullopt;
}

}  // namespace quorate::drill
