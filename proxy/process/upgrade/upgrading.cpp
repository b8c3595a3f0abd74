// The upgrade, a part of Process (upgrade/protocol.h). A process is first the new one of an
// upgrade, if an upgrade has started it, and later the old one of the next upgrade. It can be both
// at once: clients that come from an older process are then passed on.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <map>
#include <optional>
#include <utility>

#include "consensus/base/text.h"
#include "consensus/cluster/cluster_codec.h"
#include "proxy/admin/token.h"
#include "proxy/common/clock.h"
#include "proxy/control/faults/running_drill.h"
#include "proxy/control/plan/seed.h"
#include "proxy/member/own_program.h"
#include "proxy/process/process.h"
#include "proxy/process/service/activated_sockets.h"

namespace quorate::process {

namespace {

/// The old process accepts clients for a moment after its Commit. These ids are left for them.
constexpr uint64_t kClientIdsOfOldProcess = 100'000;
/// The answer to the operator waits this long for clients that are finishing a command, and longer
/// while clients are on their way.
constexpr base::Duration kWaitForBusyClients = std::chrono::milliseconds(500);
constexpr base::Duration kWaitForTravellers = std::chrono::seconds(10);
/// The old process waits this long for the last requests to its admin port.
constexpr base::Duration kWaitForAdminRequests = std::chrono::seconds(2);
/// The time to send the last replies, once drain_timeout is over.
constexpr uint64_t kLastRepliesMs = 1000;

/// Returns the lines of /readyz?verbose that keep the process from being ready, by their subjects.
std::map<std::string, std::string> blockers_in(const admin::Readiness& readiness) {
  std::map<std::string, std::string> blockers;
  if (readiness.ready) return blockers;
  for (const std::string& line : readiness.lines) {
    if (!line.starts_with("[-]")) continue;
    const std::string text = line.substr(3);
    blockers.emplace(text.substr(0, text.find(':')), text);
  }
  if (blockers.empty()) blockers.emplace("readiness", "readiness");
  return blockers;
}

bool has_answering_backend(const relay::ServingPlan& plan, const control::Health& health,
                           cluster::PoolId pool) {
  return std::ranges::any_of(plan.backends, [&](const auto& backend) {
    return backend != nullptr && backend->pool == pool && !backend->is_placeholder() &&
           health.answers(backend->id);
  });
}

std::optional<std::vector<cluster::DefinePool>> decode_seeds(
    const std::vector<std::string>& encoded) {
  std::vector<cluster::DefinePool> seeds;
  for (const std::string& bytes : encoded) {
    const auto change = cluster::decode_change(bytes);
    const auto* seed = change.ok() ? std::get_if<cluster::DefinePool>(&change.value()) : nullptr;
    if (seed == nullptr) return std::nullopt;
    seeds.push_back(*seed);
  }
  return seeds;
}

/// Returns a pool with resolve = "all" as its file has it: with names, not with their addresses.
cluster::DefinePool seed_with_names(const config::PoolSettings& pool) {
  cluster::DefinePool seed{.rules = control::seed_of(pool, {}).rules};
  for (const config::BackendSettings& entry : pool.backends) {
    seed.backends.push_back(control::rules_of(entry));
  }
  return seed;
}

}  // namespace

// ---- The new process.

upgrade::Predecessor::Upcalls Process::predecessor_upcalls() {
  return {.on_script =
              [this](const upgrade::Script& script) {
                const relay::PoolPlan* pool = topology_.plan().pool_named(script.pool);
                if (pool != nullptr) facts_.scripts.put(pool->id, script.body);
              },
          .on_commit = [this](const upgrade::Commit& commit) { return on_commit(commit); },
          .on_serving = [this] { on_taken_over(); },
          .on_client =
              [this](worker::TransferredClient traveller) {
                if (client_transfer_) return client_transfer_->pass_on(std::move(traveller));
                const size_t worker = traveller.client.id % workers_.size();
                workers_[worker]->take_client(std::move(traveller));
              },
          .on_abandoned =
              [this] {
                cannot_start("the old process has given up the upgrade", {});
                stop("could not start");
              }};
}

bool Process::inherit_sockets() {
  if (options_.take_over < 0) {
    sockets_.inherit(activated_sockets());
    return true;
  }
  const std::string why =
      predecessor_.await_offer(common::Descriptor(options_.take_over), sockets_);
  std::map<std::string, cluster::BackendId> ids;
  for (const auto& backend : predecessor_.offer().backends) ids.emplace(backend.name, backend.id);
  topology_.keep_backend_ids(std::move(ids));
  return why.empty() || cannot_start("cannot take over", {{"why", why}});
}

/// Continues the old process's map, so that the file's pools are then defined as in a reload.
bool Process::inherit_map() {
  const upgrade::Offer& offer = predecessor_.offer();
  if (offer.map.empty()) return true;
  auto map = cluster::decode_map(offer.map);
  auto seeds = decode_seeds(offer.seeds);
  const auto dns_seeds = decode_seeds(offer.dns_seeds);
  if (!map.ok() || !seeds || !dns_seeds) {
    const auto why = cluster::too_old_for_map(offer.map, member::own_program(settings_.cluster));
    return cannot_start("cannot read the backends of the old process",
                        {{"why", why.value_or("the map is malformed")}});
  }
  for (const cluster::DefinePool& former : *dns_seeds) {
    const auto same = std::ranges::find_if(settings_.pools, [&](const config::PoolSettings& pool) {
      const cluster::DefinePool seed = seed_with_names(pool);
      return pool.resolve == config::Resolve::kAll && seed.rules == former.rules &&
             seed.backends == former.backends;
    });
    const cluster::Pool* agreed = map.value().find_pool(former.rules.name);
    if (agreed == nullptr) continue;
    if (same != settings_.pools.end()) {
      resolver_.keep(*same);
    } else {
      seeds->push_back({.rules = former.rules});  // no pool of the file is like it, so it goes
    }
  }
  alone_->resume(std::move(map).value(), std::move(*seeds));
  return true;
}

void Process::warn_of_inherited_map() {
  const upgrade::Offer& offer = predecessor_.offer();
  if (offer.map.empty()) return;
  if (alone_ == nullptr) {
    return predecessor_.warn(
        "the file now has a [cluster], so the cluster decides on the backends; changes that were "
        "made at run time are dropped");
  }
  const auto before = cluster::decode_map(offer.map);
  for (const config::PoolSettings& pool : settings_.pools) {
    const cluster::Pool* former = before.value().find_pool(pool.name);
    if (former == nullptr || topology_.map().pools.contains(former->serial)) continue;
    predecessor_.warn("the file has changed the backends or settings of pool " + pool.name +
                      "; changes that were made to this pool at run time are dropped");
  }
  for (std::string& difference : control::differences(settings_, topology_.map())) {
    predecessor_.warn(std::move(difference));
  }
}

void Process::take_over() {
  warn_of_inherited_map();
  if (predecessor_.offer().has_log && peer_socket_ == nullptr) {
    cannot_start("the old process has a vote or a log; it can give them up only by a restart", {});
    return stop("could not start");
  }
  handover_->when_subscribed([this] { predecessor_.say_subscribed(); });
  handover_->when_voting([this](const std::string& problem) {
    if (problem.empty()) return predecessor_.say_joined();
    cannot_start("cannot take part in the cluster", {{"why", problem}});
    stop("could not start");
  });
}

/// Returns what works in the old process, but not yet in this one, or "".
std::string Process::blocker_to_taking_over() {
  auto blockers = blockers_in(pages_.readiness());
  for (const std::string& subject : predecessor_.offer().unready) blockers.erase(subject);
  if (!blockers.empty()) return blockers.begin()->second;
  for (const std::string& name : predecessor_.offer().answering) {
    const relay::PoolPlan* pool = topology_.plan().pool_named(name);
    if (pool != nullptr &&
        !has_answering_backend(topology_.plan(), health_checker_.health(), pool->id)) {
      return "pool " + pool->name + ": no backend answers";
    }
  }
  return {};
}

bool Process::on_commit(const upgrade::Commit& commit) {
  if (!report_ready() || !open_admin_port()) {
    stop("could not start");
    return false;
  }
  facts_.next_client_id = commit.next_client_id;
  if (commit.has_been_ready) pages_.set_has_been_ready();
  for (const upgrade::Commit::Pause& pause : commit.pauses) {
    const relay::PoolPlan* pool = topology_.plan().pool_named(pause.pool);
    if (pool != nullptr)
      queries_.pause(pool->id, static_cast<int64_t>(pause.left_ms), pause.writes_only);
  }
  listeners_.release();
  publish_plan();
  return true;
}

void Process::on_taken_over() {
  const uint16_t former_port = predecessor_.offer().admin_port;
  if (former_port != 0 && (admin_socket_ == nullptr || admin_socket_->port() != former_port)) {
    admin::remove_token(former_port);
  }
  announce();
}

// ---- The old process.

void Process::begin_upgrade(const std::string& body, std::function<void(int, std::string)> answer) {
  base::Duration timeout = upgrade::kDefaultTimeout;
  if (!body.empty())
    timeout = std::chrono::milliseconds(base::parse_integer<uint32_t>(body).value_or(0));
  if (timeout == base::Duration::zero() || timeout > upgrade::kMaxTimeout) {
    return answer(400, upgrade::to_json({.problem = "the timeout must be from 1 ms to 1 hour"}));
  }
  if (const std::string why = refusal_for_upgrade(); !why.empty()) {
    common::log_warn("upgrade refused", {{"why", why}});
    const bool serves = phase_ == control::Phase::kServing && !client_transfer_;
    return answer(409, upgrade::to_json({.problem = why, .old_serves = serves}));
  }
  common::log_info("upgrading", {{"program", options_.command.front()}});
  upgrade_answer_ = std::move(answer);
  successor_.start(options_.command, timeout, common::monotonic_now());
}

/// The new process has copied the state of this one, and would miss a later change.
std::string Process::refusal_for_changes() const {
  if (client_transfer_) return "an upgrade has replaced this process";
  const bool is_upgrading = successor_.is_starting() || predecessor_.is_taking_over();
  return is_upgrading ? "an upgrade is running; try again when it has ended" : "";
}

std::string Process::refusal_for_upgrade() const {
  if (phase_ != control::Phase::kServing) return "the proxy is shutting down";
  if (::getpid() == 1) {
    return "this process has pid 1, so its container would end with it; replace the container";
  }
  if (control::running_drill(topology_.map())) return "a drill is running; stop it first";
  // A sweep would go on deleting by the ring of this process.
  if (orphan_job_.is_sweeping()) return "a sweep for orphans is running; wait for its end";
  const std::string why = refusal_for_changes();
  return why.empty() ? handover_->refusal_for_upgrade() : why;
}

upgrade::Successor::Upcalls Process::successor_upcalls() {
  return {.send_offer = [this] { return send_offer(); },
          .on_subscribed = [this] { handover_->give_up(); },
          .send_commit = [this] { send_commit(); },
          .on_end =
              [this](upgrade::Outcome outcome) {
                upgrade_outcome_ = std::move(outcome);
                upgrade_outcome_.problem.empty() ? on_replaced() : on_upgrade_failed();
              }};
}

std::string Process::send_offer() {
  for (const common::ListeningSockets::Entry& entry : sockets_.list()) {
    common::Descriptor copy = common::Descriptor::copy_of(entry.descriptor);
    if (!copy.is_open()) return "this process has too many open files";
    upgrade_channel_.send(upgrade::Socket{entry.key, entry.is_lent}, std::move(copy));
  }
  upgrade_channel_.send(upgrade::ErrorOutput{}, common::Descriptor::copy_of(STDERR_FILENO));
  upgrade::Offer offer{.admin_port = admin_socket_ != nullptr ? admin_socket_->port() : uint16_t{0},
                       .token = admin_token_,
                       .has_log = handover_->has_log()};
  for (const auto& [subject, line] : blockers_in(pages_.check_readiness(/*is_starting=*/true)))
    offer.unready.push_back(subject);
  for (const auto& pool : topology_.plan().pools) {
    if (pool != nullptr &&
        has_answering_backend(topology_.plan(), health_checker_.health(), pool->id)) {
      offer.answering.push_back(pool->name);
    }
  }
  for (const auto& [name, id] : control::backend_ids_of(topology_.plan())) {
    offer.backends.push_back({name, id});
  }
  if (alone_ != nullptr) {
    offer.map = cluster::encode(*alone_->map());
    for (const cluster::DefinePool& seed : alone_->seeds()) {
      offer.seeds.push_back(cluster::encode(cluster::Change(seed)));
    }
    for (const config::PoolSettings& pool : settings_.pools) {
      if (pool.resolve != config::Resolve::kAll) continue;
      offer.dns_seeds.push_back(cluster::encode(cluster::Change(seed_with_names(pool))));
    }
  }
  upgrade_channel_.send(offer);
  return {};
}

void Process::send_commit() {
  script_transfer_ = {};
  script_transfer_.send_new(facts_.scripts, topology_.plan(), upgrade_channel_);
  upgrade::Commit commit{.next_client_id = facts_.next_client_id + kClientIdsOfOldProcess,
                         .has_been_ready = pages_.has_been_ready()};
  for (const auto& pool : topology_.plan().pools) {
    const auto pause = pool != nullptr ? queries_.pause_of(pool->id) : std::nullopt;
    if (!pause) continue;
    commit.pauses.push_back(
        {pool->name, static_cast<uint64_t>(pause->left_ms), pause->writes_only});
  }
  upgrade_channel_.send(commit);
}

void Process::on_upgrade_failed() {
  handover_->take_back();
  common::log_error("upgrade failed",
                    {{"why", upgrade_outcome_.problem}, {"output", upgrade_outcome_.output}});
  upgrade_outcome_.old_serves = phase_ == control::Phase::kServing;
  // The new process may have put its pid there.
  if (const std::string why = write_addresses(); !why.empty()) {
    common::log_warn("cannot write the ready file", {{"file", options_.ready_file}, {"why", why}});
  }
  std::exchange(upgrade_answer_, {})(409, upgrade::to_json(upgrade_outcome_));
  if (std::exchange(has_postponed_reload_, false)) ::kill(::getpid(), SIGHUP);
}

void Process::on_replaced() {
  const auto successor = static_cast<pid_t>(upgrade_outcome_.new_pid);
  service_.hand_over(successor);
  common::log_info("upgraded",
                   {{"pid", upgrade_outcome_.new_pid}, {"version", upgrade_outcome_.new_release}});
  if (std::exchange(has_postponed_reload_, false)) ::kill(successor, SIGHUP);
  replaced_at_ = common::monotonic_now();
  client_transfer_.emplace(upgrade_channel_, workers_, mailbox_, [this] {
    script_transfer_.send_new(facts_.scripts, topology_.plan(), upgrade_channel_);
  });
  sockets_.leave_files();
  listeners_.close_all();
  if (admin_socket_ == nullptr) return;
  admin_->wind_down();
  admin_socket_ = nullptr;  // so the token file stays
  sockets_.close(
      listen_spec(settings_.admin.listen.value_or(config::Address{}), "the admin port").key);
}

void Process::answer_upgrade() {
  if (!client_transfer_ || !upgrade_answer_) return;
  upgrade_outcome_.clients_moved = client_transfer_->moved();
  upgrade_outcome_.clients_staying = client_transfer_->staying();
  upgrade_outcome_.drain_timeout = settings_.drain_timeout;
  if (!upgrade_channel_.is_open()) {
    upgrade_outcome_.problem = "the new process has taken over, but has ended at once; see the log";
  }
  std::exchange(upgrade_answer_, {})(upgrade_outcome_.problem.empty() ? 200 : 409,
                                     upgrade::to_json(upgrade_outcome_));
}

void Process::step_upgrade() {
  const base::Instant now = common::monotonic_now();
  if (predecessor_.is_taking_over()) predecessor_.report(blocker_to_taking_over());
  successor_.on_tick(now);
  if (!client_transfer_ || phase_ != control::Phase::kServing) return;
  const base::Duration waited = now - replaced_at_;
  if (client_transfer_->is_complete() ||
      waited >= (client_transfer_->has_travellers() ? kWaitForTravellers : kWaitForBusyClients)) {
    answer_upgrade();
  }
  const bool is_done = client_transfer_->is_complete() && !predecessor_.is_there() &&
                       (!admin_ || admin_->is_unused() || waited >= kWaitForAdminRequests);
  // An older process needs this one to pass its clients on, until its own drain_timeout.
  const bool is_late =
      waited >= settings_.drain_timeout && !upgrade_answer_ && !predecessor_.is_there();
  // Without the new process, the service manager must soon see that the service has ended.
  if (!is_done && !is_late && upgrade_channel_.is_open()) return;
  leave();
  if (!is_late) return;
  uv_timer_start(
      &drain_timer_,
      [](uv_timer_t* timer) { static_cast<Process*>(timer->data)->stop("drain_timeout"); },
      kLastRepliesMs, 0);
}

/// Ends a process that an upgrade has replaced.
void Process::leave() {
  phase_ = control::Phase::kDraining;
  answer_upgrade();
  common::log_info("leaving", {{"pid", static_cast<uint64_t>(::getpid())},
                               {"clients_handed_over", client_transfer_->moved()},
                               {"clients_to_close", client_transfer_->staying()}});
  drain_workers();
}

}  // namespace quorate::process
