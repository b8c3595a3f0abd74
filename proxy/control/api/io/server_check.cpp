#include "proxy/control/api/io/server_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/failover/admission.h"
#include "proxy/common/background.h"
#include "proxy/config/address.h"
#include "proxy/config/login.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {

namespace {

/// Gathers the failures of one check, whose parts end in any order.
struct CheckResults {
  std::shared_ptr<const bool> is_closed;
  ServerCheck::OnDone on_done;
  size_t parts_left = 1;
  std::vector<ServerCheck::Failure> failures{};

  void end_part(const std::vector<ServerCheck::Failure>& found = {}) {
    for (const ServerCheck::Failure& failure : found) {
      if (!failure.text.empty()) failures.push_back(failure);
    }
    if (--parts_left != 0 || *is_closed) return;
    // The inspection of a server tells its fault better than the survey does.
    std::stable_partition(failures.begin(), failures.end(),
                          [](const auto& one) { return !one.is_final; });
    on_done(failures);
  }
};

config::BackendSettings settings_of_server(const config::PoolSettings& pool,
                                           const cluster::BackendSpec& spec) {
  const auto address = config::parse_address(spec.address);
  config::BackendSettings server =
      discovered_backend(pool, address.ok() ? address.value() : config::Address{});
  server.name = spec.name;
  server.shard = spec.shard;
  server.replicate_from.reset();
  if (const auto from = config::parse_address(spec.replicate_from); from.ok()) {
    server.replicate_from = from.value();
  }
  return server;
}

/// A server that has just left its shard refuses writes until the leader has released it.
bool is_being_released(const cluster::Pool& pool, const std::string& address) {
  return std::ranges::any_of(pool.shards, [&](const cluster::Shard& shard) {
    return std::ranges::contains(shard.managed, address, &cluster::ManagedServer::address);
  });
}

/// Blocks. Returns a failure without a text if the server fits. `backend` belongs to `map`.
ServerCheck::Failure inspect_new_server(const cluster::ClusterMap& map,
                                        const cluster::Backend& backend,
                                        const config::PoolSettings& file) {
  const cluster::Pool& agreed = map.pools.at(backend.pool);
  const std::string& address = backend.spec.address;
  config::PoolSettings pool = file;
  pool.consistency = agreed.spec.consistency;
  pool.lease_prefixes = agreed.spec.policies.lease_prefixes;
  pool.near_cache_prefixes = agreed.spec.policies.near_cache_prefixes;
  pool.backends.clear();
  for (const auto& [serial, one] : map.backends) {
    if (one.pool == agreed.serial) pool.backends.push_back(settings_of_server(file, one.spec));
  }
  const config::BackendSettings server = settings_of_server(file, backend.spec);
  Inspection found = inspect_server(pool, server);
  const cluster::Shard* shard = found.ok() && found.shard.seen ? shard_of(map, backend) : nullptr;
  if (shard != nullptr && shard->primary.backend != backend.serial) {
    Inspection primary = inspect_server(
        pool, settings_of_server(file, map.backends.at(shard->primary.backend).spec));
    if (primary.ok()) compare_servers_of_shard(std::array{&primary, &found}, &primary);
  }
  if (!found.run_id.empty() && keeps_copies(pool.consistency)) {
    auto twin = failover::refusal_for_twin(map, backend.serial, {.run_id = found.run_id});
    if (twin) found.problem = std::move(*twin);
  }
  if (const auto warning = found.warning(); found.ok() && warning)
    return {.text = address + " " + *warning, .is_warning = true};
  if (found.ok() || (base::tells_of(found.problem, base::ErrorKind::kNeedsReplicas) &&
                     is_being_released(agreed, address)))
    return {};
  const std::string why = failure_text(found.problem);
  const bool is_absent =
      !is_mismatch(why) &&
      (base::tells_of(found.problem, base::ErrorKind::kCannotConnect) || why.contains("LOADING") ||
       base::tells_of(why, base::ErrorKind::kNoAnswerWithin));
  add_advice_on_tls(server.address, pool.limits.connect_timeout, found);
  return {address + " fails its check: " + failure_text(found.problem), is_absent};
}

/// Blocks. The pool goes on without one of its own servers that does not answer.
ServerCheck::Failure inspect_for_plan(const InspectedServer& server,
                                      const config::PoolSettings& file) {
  auto found = inspect_new_server(*server.map, server.map->backends.at(server.serial), file);
  if (server.is_new || !found.is_absent) return found;
  return {.text = std::move(found.text), .is_warning = true, .is_unknown = true};
}

std::vector<ServerCheck::Failure> failures_in(const NeedsVerdict& verdict) {
  std::vector<ServerCheck::Failure> failures;
  if (!verdict.refusals.empty()) {
    const size_t others = verdict.refusals.size() - 1;
    failures.push_back(
        {verdict.refusals.front() +
         (others == 0 ? ""
                      : ". The check also fails at " + base::counted(others, "other server"))});
  }
  for (const std::string& text : verdict.unknown)
    failures.push_back({.text = text, .is_warning = true, .is_unknown = true});
  return failures;
}

/// Runs one part of a check on a thread.
void run_part(uv_loop_t* loop, const std::shared_ptr<CheckResults>& results,
              ServerCheck::Survey find) {
  using Failures = std::vector<ServerCheck::Failure>;
  ++results->parts_left;
  common::run_in_background<Failures>(
      loop, std::move(find), [results](const Failures& found) { results->end_part(found); });
}

/// Asks the members that this proxy reaches. The others report `proxy_impaired` later.
void ask_members_for_login(member::Membership& membership, const cluster::ClusterMap& map,
                           const member::NewServer& server,
                           const std::shared_ptr<CheckResults>& results) {
  const auto table = membership.connectivity();
  const auto unreached = membership.unreached_members();
  const std::string self = membership.member_status().member;
  for (const auto& [id, member] : map.members) {
    if (member.name == self || table->find(id) == nullptr || unreached.contains(member.name)) {
      continue;
    }
    ++results->parts_left;
    membership.check_login(
        member.address, server, [results, name = member.name](const auto& refusal) {
          if (!refusal) return results->end_part();
          results->end_part(
              {{.text = fmt::format("at proxy {}, {}", name, *refusal), .is_of_member = true}});
        });
  }
}

}  // namespace

void ServerCheck::check(const config::Settings& settings, member::Membership& membership,
                        PlanNeeds needs, CheckScope scope, std::vector<Survey> surveys,
                        OnDone on_done) {
  const auto results = std::make_shared<CheckResults>(CheckResults{is_closed_, std::move(on_done)});
  const auto file = std::make_shared<const config::Settings>(settings);
  for (const InspectedServer& server : needs.inspected) {
    const cluster::ClusterMap& map = *server.map;
    const cluster::Backend& backend = map.backends.at(server.serial);
    const cluster::BackendSpec& spec = backend.spec;
    const config::PoolSettings* pool = file->find_pool(map.pools.at(backend.pool).spec.name);
    if (pool == nullptr) continue;
    if (server.is_new && !settings_of_server(*pool, spec).password.empty()) {
      ask_members_for_login(membership, map, {pool->name, spec.name, spec.address}, results);
    }
    run_part(loop_, results,
             [server, file, pool] { return std::vector{inspect_for_plan(server, *pool)}; });
  }
  if (!needs.pools.empty()) {
    run_part(loop_, results, [pools = std::move(needs.pools), file, scope] {
      return failures_in(check_needs(pools, *file, scope));
    });
  }
  for (Survey& survey : surveys) {
    if (survey) run_part(loop_, results, std::move(survey));
  }
  results->end_part();
}

}  // namespace quorate::control
