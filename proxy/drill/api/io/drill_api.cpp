#include "proxy/drill/api/io/drill_api.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>
#include <vector>

#include "backends/wire/acl.h"
#include "consensus/group/observer_rights.h"
#include "proxy/admin/drill_routes.h"
#include "proxy/common/clock.h"
#include "proxy/member/random.h"
#include "proxy/peer/voter_key.h"

namespace quorate::drill {

namespace {

using RequestKind = DrillRequest::Kind;

constexpr base::Duration kBetweenProposals = std::chrono::milliseconds(100);
/// The time for this proxy's map to catch up with the leader's answer.
constexpr base::Duration kMapFollows = std::chrono::milliseconds(500);
constexpr base::Duration kAboutToEnd = std::chrono::seconds(1);
/// An end has taken effect at once. Its answer waits only this long for the cluster's agreement.
constexpr base::Duration kEndAwaited = std::chrono::seconds(2);

std::string api_json(const auto& reply) { return common::write_json(reply) + "\n"; }

/// An observer can test guesses of `cluster_secret` against the hash in the map, so each is slow.
std::string secret_of(const cluster::Nonce& nonce, std::string_view cluster_secret) {
  return control::drill_secret(
      nonce,
      cluster_secret.empty() ? "" : peer::key_text(peer::voters_private_key(cluster_secret)));
}

std::string drill_has_begun(uint64_t number, const std::string& secret, int64_t began_ms) {
  return api_json(DrillBegun{.number = number, .secret = secret, .began_ms = began_ms});
}

std::string fault_has_begun(int64_t began_ms, int64_t ends_ms) {
  return api_json(FaultBegun{.began_ms = began_ms, .ends_ms = ends_ms});
}

int64_t length_ms_of(const control::Fault& fault) {
  return fault.length / std::chrono::milliseconds(1);
}

bool needs_agreement(const DrillRequest& request) {
  return request.kind == RequestKind::kBegin || request.kind == RequestKind::kFault;
}

}  // namespace

void DrillApi::take(const std::string& body, Answer answer) {
  auto parsed = parse_request(body);
  if (!parsed) return answer(400, admin::refusal_json(parsed.error()));
  DrillRequest& request = parsed.value();
  agent_.update();
  std::optional<Reply> reply = refusal_of(request);
  if (!reply) reply = carry_out(request);
  if (reply) return answer(reply->status, std::move(reply->json));
  const bool may_wait = waiting_.size() < kMaxWaiting;
  const base::Duration timeout = needs_agreement(request) ? kTimeout : kEndAwaited;
  waiting_.emplace(++last_id_, Waiting{.request = std::move(request),
                                       .answer = std::move(answer),
                                       .deadline = common::monotonic_now() +
                                                   (may_wait ? timeout : base::Duration{}),
                                       .nonce = member::random_nonce()});
  update();
}

std::optional<DrillApi::Reply> DrillApi::refusal_of(const DrillRequest& request) const {
  const config::ClusterSettings& own = settings_.cluster;
  if (own.grouped() && own.secret.empty() && !own.observer_secret.empty()) {
    return Reply{403, admin::refusal_json(group::kObserverRefusal)};
  }
  if (!needs_agreement(request)) return std::nullopt;
  if (waiting_.size() >= kMaxWaiting)
    return Reply{503, admin::refusal_json("too many requests wait")};
  const member::MemberStatus member_status = membership_.member_status();
  if (!member_status.outdated.empty())
    return Reply{409, admin::refusal_json(member_status.outdated)};
  const cluster::ClusterMap& map = topology_.map();
  const cluster::ClusterVersion needed = cluster::version_needed_by(cluster::BeginDrill{});
  if (map.cluster && map.cluster_version < needed) {
    return Reply{
        409, admin::refusal_json(fmt::format(
                 "drills need cluster version {}, and the cluster uses version {}: upgrade every "
                 "proxy; quorate member list shows the releases",
                 needed, map.cluster_version))};
  }
  if (request.kind != RequestKind::kFault) return std::nullopt;
  const auto refusal = refusal_for(request.fault, targets());
  if (!refusal) return std::nullopt;
  return Reply{409, admin::refusal_json(*refusal)};
}

/// Returns nullopt if the request has to wait. Gives a stop the number of the drill that it has
/// ended.
std::optional<DrillApi::Reply> DrillApi::carry_out(DrillRequest& request) {
  const std::optional<control::RunningDrill>& running = agent_.drill_state().running();
  switch (request.kind) {
    case RequestKind::kBegin:
    case RequestKind::kFault: return std::nullopt;
    case RequestKind::kAlive: {
      if (is_running(request.number)) agent_.alive();
      // A proxy that has just started must not make the command believe that its drill is over.
      if (request.number > agent_.drill_state().gossip().number && may_miss_a_drill()) {
        return Reply{503, admin::refusal_json("this proxy is not up to date with its cluster")};
      }
      const bool runs = is_running(request.number);
      return Reply{200, api_json(DrillAlive{.running = runs,
                                            .why = runs ? "" : why_not_running(request.number)})};
    }
    case RequestKind::kLift:
    case RequestKind::kEnd:
      if (request.number > agent_.drill_state().gossip().number) {
        return Reply{409, admin::refusal_json(why_not_running(request.number))};
      }
      if (request.kind == RequestKind::kEnd) {
        if (is_running(request.number)) agent_.end(control::kDrillFinished);
        return std::nullopt;
      }
      if (is_running(request.number)) agent_.lift();
      return Reply{200, admin::kOkJson};
    case RequestKind::kStop:
      if (running) {
        request.number = running->number;
        agent_.end("stopped by " + request.by);
        return std::nullopt;
      }
      if (may_miss_a_drill()) {
        return Reply{
            503, admin::refusal_json("this proxy knows of no running drill, but it is not up to "
                                     "date with its cluster: try again, or ask another proxy")};
      }
      return Reply{200, api_json(DrillEnded{.text = "no drill runs"})};
  }
  return std::nullopt;
}

// An answer and a proposal may both call this function again.
void DrillApi::update() {
  std::vector<uint64_t> ids;
  ids.reserve(waiting_.size());
  for (const auto& [id, waiting] : waiting_) ids.push_back(id);
  for (const uint64_t id : ids) {
    const auto found = waiting_.find(id);
    if (found == waiting_.end()) continue;
    const base::Instant now = common::monotonic_now();
    if (auto reply = reply_to(found->second, now)) {
      waiting_.extract(found).mapped().answer(reply->status, std::move(reply->json));
    } else if (needs_agreement(found->second.request)) {
      propose(id, now);
    }
  }
}

std::optional<DrillApi::Reply> DrillApi::reply_to(const Waiting& waiting, base::Instant now) const {
  const DrillRequest& request = waiting.request;
  if (!needs_agreement(request)) {
    const cluster::ClusterMap& map = topology_.map();
    const bool is_agreed = map.last_drill > request.number ||
                           (map.last_drill == request.number && map.drill() == nullptr);
    if (!is_agreed && now < waiting.deadline) return std::nullopt;
    const std::string text = fmt::format(
        "drill {} has ended{}", request.number,
        is_agreed ? ""
                  : " at every proxy that this one reaches; the cluster has not agreed on it yet");
    return Reply{200,
                 api_json(DrillEnded{.number = request.number, .agreed = is_agreed, .text = text})};
  }
  auto reply =
      request.kind == RequestKind::kBegin ? reply_to_begin(waiting) : reply_to_fault(waiting);
  if (reply || now < waiting.deadline) return reply;
  if (waiting.verdict) return waiting.verdict;
  if (waiting.is_sent || waiting.was_unknown) {
    return Reply{504,
                 admin::refusal_json("the cluster has not answered, so the outcome is unknown: see "
                                     "quorate status; quorate drill stop ends whatever has begun")};
  }
  return Reply{503, admin::refusal_json("no leader is reachable; nothing has begun")};
}

std::optional<DrillApi::Reply> DrillApi::reply_to_begin(const Waiting& waiting) const {
  const std::optional<control::RunningDrill>& running = agent_.drill_state().running();
  if (!running) return std::nullopt;
  const bool is_retry = !running->request.empty() && running->request == waiting.request.request_id;
  if (running->nonce == waiting.nonce || is_retry) {
    // The proxy that has begun the drill may be at another step of a rotation.
    for (const std::string& known :
         {settings_.cluster.secret, settings_.cluster.second_secret, std::string()}) {
      const std::string secret = secret_of(running->nonce, known);
      if (wire::sha256_hex(secret) == running->secret_hash)
        return Reply{200, drill_has_begun(running->number, secret, running->began_ms)};
    }
  }
  return Reply{409, admin::refusal_json(fmt::format(
                        "drill {} is running ({}, by {}), and only one drill runs at a time; "
                        "quorate drill stop ends it",
                        running->number, running->title, running->by))};
}

std::optional<DrillApi::Reply> DrillApi::reply_to_fault(const Waiting& waiting) const {
  const uint64_t number = waiting.request.number;
  if (!is_running(number)) {
    // This proxy may not have heard yet of a drill that has begun at another one.
    if (number > agent_.drill_state().gossip().number) return std::nullopt;
    return Reply{409, admin::refusal_json(why_not_running(number))};
  }
  for (const control::ActiveFault& active : agent_.faults().active().all()) {
    control::Fault same = active.fault;
    same.ends_ms = 0;
    if (same != waiting.request.fault) continue;
    // The next step of a drill may repeat a fault that is about to end here. That is no retry.
    if (active.ends - common::monotonic_now() < std::min(same.length / 2, kAboutToEnd)) continue;
    const int64_t ends_ms = active.fault.ends_ms;
    return Reply{200, fault_has_begun(ends_ms - length_ms_of(same),
                                      std::min(ends_ms, agent_.drill_state().running()->ends_ms))};
  }
  return std::nullopt;
}

void DrillApi::propose(uint64_t id, base::Instant now) {
  Waiting& waiting = waiting_.at(id);
  if (waiting.is_sent || waiting.verdict || now < waiting.next_try) return;
  if (!membership_.member_status().has_leader) return;
  const DrillRequest& request = waiting.request;
  // The map may still have a drill that has ended. DrillAgent removes it.
  if (request.kind == RequestKind::kBegin && topology_.map().drill() != nullptr) return;
  if (!waiting.change) {
    waiting.began_ms = agent_.faults().cluster_ms();
    if (request.kind == RequestKind::kBegin) {
      const bool is_derived = topology_.map().cluster_version >= 4;
      waiting.secret = secret_of(waiting.nonce, is_derived ? settings_.cluster.secret : "");
      const std::string hash = is_derived ? wire::sha256_hex(waiting.secret) : "";
      const std::string text = control::lease_text({.title = request.title,
                                                    .by = request.by,
                                                    .began_ms = waiting.began_ms,
                                                    .ends_ms = waiting.began_ms + request.length_ms,
                                                    .request = request.request_id,
                                                    .secret_hash = hash});
      waiting.change = cluster::BeginDrill{waiting.nonce, least_number_(), request.length_ms, text};
    } else {
      control::Fault fault = request.fault;
      fault.ends_ms = waiting.began_ms + length_ms_of(fault);
      waiting.change = cluster::BeginFault{
          waiting.nonce, request.number, static_cast<uint32_t>(length_ms_of(fault)), encode(fault)};
    }
  }
  waiting.is_sent = true;
  waiting.next_try = now + kBetweenProposals;
  membership_.request(*waiting.change,
                      [this, id](const group::Outcome& outcome) { on_outcome(id, outcome); });
}

void DrillApi::on_outcome(uint64_t id, const group::Outcome& outcome) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  Waiting& waiting = found->second;
  waiting.is_sent = false;
  const DrillRequest& request = waiting.request;
  const auto* refused = std::get_if<group::Refused>(&outcome);
  if (const auto* done = std::get_if<group::Done>(&outcome)) {
    const int64_t began_ms = waiting.began_ms;
    waiting.verdict = {200,
                       request.kind == RequestKind::kBegin
                           ? drill_has_begun(done->id, waiting.secret, began_ms)
                           : fault_has_begun(began_ms, began_ms + length_ms_of(request.fault))};
  } else if (refused == nullptr) {
    waiting.was_unknown = true;
  } else if (refused->reason == group::Refused::Reason::kInvalid ||
             refused->reason == group::Refused::Reason::kRejected) {
    waiting.verdict = {409, admin::refusal_json(refused->text)};
  } else if (!waiting.was_unknown) {
    waiting.change.reset();  // the next attempt counts its time anew
  }
  if (waiting.verdict) waiting.deadline = common::monotonic_now() + kMapFollows;
  update();
}

bool DrillApi::is_running(uint64_t number) const {
  const std::optional<control::RunningDrill>& running = agent_.drill_state().running();
  return running && running->number == number;
}

/// Returns true if a drill may run of which this proxy has not heard.
bool DrillApi::may_miss_a_drill() const {
  const cluster::ClusterMap& map = topology_.map();
  if (map.drill() == nullptr) return !membership_.member_status().has_leader;
  return map.last_drill > agent_.drill_state().gossip().number;
}

std::string DrillApi::why_not_running(uint64_t number) const {
  const DrillGossip& known = agent_.drill_state().gossip();
  if (number > known.number) return fmt::format("this proxy knows of no drill {}", number);
  if (number < known.number) return fmt::format("drill {} has ended", number);
  return fmt::format("drill {} has ended: {}", number, known.ending);
}

Targets DrillApi::targets() const {
  Targets known;
  for (const auto& [serial, backend] : topology_.map().backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    known.backends.insert(backend.spec.address);
    known.zones.insert(backend.spec.zone);
    const cluster::PoolSpec& pool = topology_.map().pools.at(backend.pool).spec;
    if (pool.is_quorum())
      known.replicas.push_back({backend.spec.address, backend.spec.zone, pool.name});
  }
  // The servers of a pool with discovery are only in the plan.
  for (const auto& backend : topology_.plan().backends) {
    if (backend == nullptr || backend->is_placeholder()) continue;
    if (topology_.plan().pools[backend->pool]->follows_servers)
      known.backends.insert(backend->label);
  }
  for (const control::KnownProxy& proxy : agent_.proxies()) {
    known.proxies.insert(proxy.name);
    known.zones.insert(proxy.zone);
  }
  return known;
}

}  // namespace quorate::drill
