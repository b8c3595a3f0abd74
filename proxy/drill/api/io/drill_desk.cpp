#include "proxy/drill/api/io/drill_desk.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/group/observer_rights.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/random.h"

namespace quorate::drill {

namespace {

using OrderKind = Order::Kind;

constexpr base::Duration kBetweenProposals = std::chrono::milliseconds(100);
/// The time for this proxy's map to catch up with the leader's answer.
constexpr base::Duration kMapFollows = std::chrono::milliseconds(500);
constexpr base::Duration kAboutToEnd = std::chrono::seconds(1);
/// An end has taken effect at once. Its answer waits only this long for the cluster's agreement.
constexpr base::Duration kEndAwaited = std::chrono::seconds(2);

std::string desk_json(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

std::string desk_refusal(std::string_view text) {
  return desk_json({{"ok", false}, {"text", text}});
}

std::string drill_has_begun(uint64_t number, const cluster::Nonce& secret, int64_t began_ms) {
  return desk_json({{"ok", true},
                    {"number", number},
                    {"secret", control::secret_text(secret)},
                    {"began_ms", began_ms}});
}

std::string fault_has_begun(int64_t began_ms, int64_t ends_ms) {
  return desk_json({{"ok", true}, {"began_ms", began_ms}, {"ends_ms", ends_ms}});
}

int64_t length_ms_of(const control::Fault& fault) {
  return fault.length / std::chrono::milliseconds(1);
}

bool needs_agreement(const Order& order) {
  return order.kind == OrderKind::kBegin || order.kind == OrderKind::kFault;
}

}  // namespace

void DrillDesk::take(const std::string& body, Answer answer) {
  auto parsed = parse_order(body);
  if (!parsed) return answer(400, desk_refusal(parsed.error()));
  Order& order = parsed.value();
  if (order.kind != OrderKind::kAlive) {
    common::log_info("admin request", {{"path", "/api/v1/drill"}, {"body", body}});
  }
  watch_.update();
  std::optional<Reply> reply = refusal_of(order);
  if (!reply) reply = carry_out(order);
  if (reply) return answer(reply->status, std::move(reply->json));
  const bool may_wait = waiting_.size() < kMostWaiting;
  const base::Duration patience = needs_agreement(order) ? kPatience : kEndAwaited;
  waiting_.emplace(++last_id_, Waiting{.order = std::move(order),
                                       .answer = std::move(answer),
                                       .deadline = common::monotonic_now() +
                                                   (may_wait ? patience : base::Duration{}),
                                       .nonce = member::random_nonce()});
  update();
}

std::optional<DrillDesk::Reply> DrillDesk::refusal_of(const Order& order) const {
  const config::ClusterSettings& own = settings_.cluster;
  if (own.grouped() && own.secret.empty() && !own.observer_secret.empty()) {
    return Reply{403, desk_refusal(group::kObserverRefusal)};
  }
  if (!needs_agreement(order)) return std::nullopt;
  if (waiting_.size() >= kMostWaiting) return Reply{503, desk_refusal("too many requests wait")};
  const member::Standing standing = membership_.standing();
  if (!standing.outdated.empty()) return Reply{409, desk_refusal(standing.outdated)};
  const cluster::ClusterMap& map = topology_.map();
  const cluster::RulesVersion needed = cluster::rules_of_change(cluster::BeginDrill{});
  if (map.cluster && map.rules < needed) {
    return Reply{409, desk_refusal(fmt::format(
                          "drills need rules {}, and the cluster uses rules {}: upgrade every "
                          "proxy; quorate member list shows the releases",
                          needed, map.rules))};
  }
  if (order.kind != OrderKind::kFault) return std::nullopt;
  const auto objection = objection_to(order.fault, targets());
  if (!objection) return std::nullopt;
  return Reply{409, desk_refusal(*objection)};
}

/// Returns nullopt if the order has to wait. Gives a stop the number of the drill that it has
/// ended.
std::optional<DrillDesk::Reply> DrillDesk::carry_out(Order& order) {
  const std::optional<control::RunningDrill>& running = watch_.docket().running();
  switch (order.kind) {
    case OrderKind::kBegin:
    case OrderKind::kFault: return std::nullopt;
    case OrderKind::kAlive: {
      if (is_running(order.number)) watch_.alive();
      // A proxy that has just started must not make the command believe that its drill is over.
      if (order.number > watch_.docket().bulletin().number && may_miss_a_drill()) {
        return Reply{503, desk_refusal("this proxy is not up to date with its cluster")};
      }
      const bool runs = is_running(order.number);
      return Reply{200, desk_json({{"ok", true},
                                   {"running", runs},
                                   {"why", runs ? "" : why_not_running(order.number)}})};
    }
    case OrderKind::kLift:
    case OrderKind::kEnd:
      if (order.number > watch_.docket().bulletin().number) {
        return Reply{409, desk_refusal(why_not_running(order.number))};
      }
      if (order.kind == OrderKind::kEnd) {
        if (is_running(order.number)) watch_.end(control::kDrillFinished);
        return std::nullopt;
      }
      if (is_running(order.number)) watch_.lift();
      return Reply{200, desk_json({{"ok", true}})};
    case OrderKind::kStop:
      if (running) {
        order.number = running->number;
        watch_.end("stopped by " + order.by);
        return std::nullopt;
      }
      if (may_miss_a_drill()) {
        return Reply{503, desk_refusal("this proxy knows of no running drill, but it is not up to "
                                       "date with its cluster: try again, or ask another proxy")};
      }
      return Reply{200, desk_json({{"ok", true}, {"number", nullptr}, {"text", "no drill runs"}})};
  }
  return std::nullopt;
}

// An answer and a proposal may both call this function again.
void DrillDesk::update() {
  std::vector<uint64_t> ids;
  ids.reserve(waiting_.size());
  for (const auto& [id, waiting] : waiting_) ids.push_back(id);
  for (const uint64_t id : ids) {
    const auto found = waiting_.find(id);
    if (found == waiting_.end()) continue;
    const base::Instant now = common::monotonic_now();
    if (auto reply = reply_to(found->second, now)) {
      waiting_.extract(found).mapped().answer(reply->status, std::move(reply->json));
    } else if (needs_agreement(found->second.order)) {
      propose(id, now);
    }
  }
}

std::optional<DrillDesk::Reply> DrillDesk::reply_to(const Waiting& waiting,
                                                    base::Instant now) const {
  const Order& order = waiting.order;
  if (!needs_agreement(order)) {
    const cluster::ClusterMap& map = topology_.map();
    const bool is_agreed =
        map.last_drill > order.number || (map.last_drill == order.number && map.drill() == nullptr);
    if (!is_agreed && now < waiting.deadline) return std::nullopt;
    const std::string text = fmt::format(
        "drill {} has ended{}", order.number,
        is_agreed ? ""
                  : " at every proxy that this one reaches; the cluster has not agreed on it yet");
    return Reply{
        200,
        desk_json({{"ok", true}, {"number", order.number}, {"agreed", is_agreed}, {"text", text}})};
  }
  auto reply = order.kind == OrderKind::kBegin ? reply_to_begin(waiting) : reply_to_fault(waiting);
  if (reply || now < waiting.deadline) return reply;
  if (waiting.verdict) return waiting.verdict;
  if (waiting.is_sent || waiting.was_unknown) {
    return Reply{504, desk_refusal("the cluster has not answered, so the outcome is unknown: see "
                                   "quorate status; quorate drill stop ends whatever has begun")};
  }
  return Reply{503, desk_refusal("no leader is reachable; nothing has begun")};
}

std::optional<DrillDesk::Reply> DrillDesk::reply_to_begin(const Waiting& waiting) const {
  const std::optional<control::RunningDrill>& running = watch_.docket().running();
  if (!running) return std::nullopt;
  const bool is_retry = !running->request.empty() && running->request == waiting.order.request;
  if (running->secret == waiting.nonce || is_retry) {
    return Reply{200, drill_has_begun(running->number, running->secret, running->began_ms)};
  }
  return Reply{409, desk_refusal(fmt::format(
                        "drill {} is running ({}, by {}), and only one drill runs at a time; "
                        "quorate drill stop ends it",
                        running->number, running->title, running->by))};
}

std::optional<DrillDesk::Reply> DrillDesk::reply_to_fault(const Waiting& waiting) const {
  const uint64_t number = waiting.order.number;
  if (!is_running(number)) {
    // This proxy may not have heard yet of a drill that has begun at another one.
    if (number > watch_.docket().bulletin().number) return std::nullopt;
    return Reply{409, desk_refusal(why_not_running(number))};
  }
  for (const control::ActiveFault& active : watch_.faults().active().all()) {
    control::Fault same = active.fault;
    same.ends_ms = 0;
    if (same != waiting.order.fault) continue;
    // The next step of a drill may repeat a fault that is about to end here. That is no retry.
    if (active.ends - common::monotonic_now() < std::min(same.length / 2, kAboutToEnd)) continue;
    const int64_t ends_ms = active.fault.ends_ms;
    return Reply{200, fault_has_begun(ends_ms - length_ms_of(same),
                                      std::min(ends_ms, watch_.docket().running()->ends_ms))};
  }
  return std::nullopt;
}

void DrillDesk::propose(uint64_t id, base::Instant now) {
  Waiting& waiting = waiting_.at(id);
  if (waiting.is_sent || waiting.verdict || now < waiting.next_try) return;
  if (!membership_.standing().in_touch) return;
  const Order& order = waiting.order;
  // The map may still have a drill that has ended. DrillWatch removes it.
  if (order.kind == OrderKind::kBegin && topology_.map().drill() != nullptr) return;
  if (!waiting.change) {
    waiting.began_ms = watch_.faults().cluster_ms();
    if (order.kind == OrderKind::kBegin) {
      const std::string text = control::lease_text({.title = order.title,
                                                    .by = order.by,
                                                    .began_ms = waiting.began_ms,
                                                    .ends_ms = waiting.began_ms + order.length_ms,
                                                    .request = order.request});
      waiting.change =
          cluster::BeginDrill{waiting.nonce, upcalls_.least_number(), order.length_ms, text};
    } else {
      control::Fault fault = order.fault;
      fault.ends_ms = waiting.began_ms + length_ms_of(fault);
      waiting.change = cluster::BeginFault{
          waiting.nonce, order.number, static_cast<uint32_t>(length_ms_of(fault)), encode(fault)};
    }
  }
  waiting.is_sent = true;
  waiting.next_try = now + kBetweenProposals;
  membership_.request(*waiting.change,
                      [this, id](const group::Outcome& outcome) { on_outcome(id, outcome); });
}

void DrillDesk::on_outcome(uint64_t id, const group::Outcome& outcome) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  Waiting& waiting = found->second;
  waiting.is_sent = false;
  const Order& order = waiting.order;
  const auto* refused = std::get_if<group::Refused>(&outcome);
  if (const auto* done = std::get_if<group::Done>(&outcome)) {
    const int64_t began_ms = waiting.began_ms;
    waiting.verdict = {200, order.kind == OrderKind::kBegin
                                ? drill_has_begun(done->id, waiting.nonce, began_ms)
                                : fault_has_begun(began_ms, began_ms + length_ms_of(order.fault))};
  } else if (refused == nullptr) {
    waiting.was_unknown = true;
  } else if (refused->reason == group::Refused::Reason::kInvalid ||
             refused->reason == group::Refused::Reason::kRejected) {
    waiting.verdict = {409, desk_refusal(refused->text)};
  } else if (!waiting.was_unknown) {
    waiting.change.reset();  // the next attempt counts its time anew
  }
  if (waiting.verdict) waiting.deadline = common::monotonic_now() + kMapFollows;
  update();
}

bool DrillDesk::is_running(uint64_t number) const {
  const std::optional<control::RunningDrill>& running = watch_.docket().running();
  return running && running->number == number;
}

/// Returns true if a drill may run of which this proxy has not heard.
bool DrillDesk::may_miss_a_drill() const {
  const cluster::ClusterMap& map = topology_.map();
  if (map.drill() == nullptr) return !membership_.standing().in_touch;
  return map.last_drill > watch_.docket().bulletin().number;
}

std::string DrillDesk::why_not_running(uint64_t number) const {
  const Bulletin& known = watch_.docket().bulletin();
  if (number > known.number) return fmt::format("this proxy knows of no drill {}", number);
  if (number < known.number) return fmt::format("drill {} has ended", number);
  return fmt::format("drill {} has ended: {}", number, known.ending);
}

Targets DrillDesk::targets() const {
  Targets known;
  for (const auto& [serial, backend] : topology_.map().backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    known.backends.insert(backend.rules.address);
    known.zones.insert(backend.rules.zone);
    const cluster::PoolRules& pool = topology_.map().pools.at(backend.pool).rules;
    if (pool.versioned())
      known.replicas.push_back({backend.rules.address, backend.rules.zone, pool.name});
  }
  // The servers of a pool with discovery are only in the plan.
  for (const auto& backend : topology_.plan().backends) {
    if (backend == nullptr || backend->is_nobody()) continue;
    if (topology_.plan().pools[backend->pool]->follows_servers)
      known.backends.insert(backend->label);
  }
  for (const control::KnownProxy& proxy : watch_.proxies()) {
    known.proxies.insert(proxy.name);
    known.zones.insert(proxy.zone);
  }
  return known;
}

}  // namespace quorate::drill
