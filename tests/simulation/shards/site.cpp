#include "tests/simulation/shards/site.h"

#include <algorithm>
#include <utility>

namespace quorate::shard_simulation {
namespace {

using cluster::FollowerStage;

void count_change(Agenda& agenda, const cluster::Shard& before, const cluster::Shard& after) {
  if (before.is_open() && before.since != after.since) {
    const cluster::Follower* follower = before.find_follower(after.primary.backend);
    const bool counted = follower != nullptr && follower->stage == FollowerStage::kCounts;
    agenda.count(!counted                               ? kFreshStarts
                 : before.heir == after.primary.backend ? kHandOvers
                                                        : kFailovers);
    return;
  }
  const auto counting = [](const cluster::Shard& shard) {
    return std::ranges::count(shard.followers, FollowerStage::kCounts, &cluster::Follower::stage);
  };
  if (counting(after) != counting(before)) {
    agenda.count(counting(after) > counting(before) ? kJoins : kDrops);
  }
}

std::string text_of(const Map& map) {
  const cluster::Shard& shard = shard_in(map);
  std::string text = std::string(to_string(pool_in(map).rules.consistency)) + ", view " +
                     std::to_string(shard.view) + " since " + std::to_string(shard.since) + ", " +
                     shard.primary.run_id + " leads";
  for (const cluster::Follower& follower : shard.followers) {
    text += ", " + follower.server.run_id + " " + to_string(follower.stage);
    if (follower.server.backend == shard.heir) text += " as heir";
  }
  if (shard.is_fencing) text += "; fencing " + std::to_string(shard.fence);
  for (const auto& [serial, backend] : map->backends) {
    if (backend.state == cluster::BackendState::kUp) continue;
    text += "; " + backend.rules.address + " is " + to_string(backend.state);
  }
  return text;
}

}  // namespace

Site::Site(Agenda& of_world, size_t server_count) : agenda(of_world), oracle(of_world) {
  for (size_t i = 0; i <= server_count; ++i) {
    servers.push_back(&storage_.emplace_back(agenda, servers, listeners, i));
  }
  auto first = std::make_shared<cluster::ClusterMap>();
  first->cluster = kCluster;
  first->rules = cluster::kNewestRules;
  map = std::move(first);
}

cluster::BackendRules Site::rules_of(const Server& server) {
  const std::string name = std::to_string(server.number());
  return {.name = name, .address = name, .shard = "s"};
}

const cluster::Backend* Site::backend_of(const Server& server) const {
  return map->find_backend(pool_in(map).serial, std::to_string(server.number()));
}

bool Site::commit(const cluster::Change& change) {
  if (cluster::validate(*map, change)) return false;
  auto next = std::make_shared<cluster::ClusterMap>(*map);
  if (!cluster::apply(*next, map->index + 1, change)) return false;
  if (!map->pools.empty()) {
    const cluster::Shard& shard = shard_in(next);
    const Server& primary = server_of(next, shard.primary.backend);
    count_change(agenda, shard_in(map), shard);
    oracle.note_losses(pool_in(map).losses, pool_in(next).losses, primary);
    if (shard.primary.backend != shard_in(map).primary.backend && primary.priority() == 0) {
      agenda.violate("a server with replica-priority 0 was promoted");
    }
    check_empty_start(shard);
    for (const cluster::Follower& follower : shard.followers) {
      const Server& replica = server_of(next, follower.server.backend);
      if (follower.stage == FollowerStage::kCounts && replica.run_id() == follower.server.run_id &&
          primary.run_id() == shard.primary.run_id && replica.release() < primary.release()) {
        agenda.violate("a replica is in sync with a primary of a newer release");
      }
    }
  }
  announce(std::move(next));
  return true;
}

void Site::check_empty_start(const cluster::Shard& next) {
  const cluster::Shard& shard = shard_in(map);
  const bool is_given_up = shard.primary.run_id.empty();
  if (is_given_up || next.rollbacks == shard.rollbacks || next.rollbacks.empty()) return;
  if (next.rollbacks.back().to_view != 0 || next.rollbacks.back().keys != 0) return;
  for (const auto& [serial, backend] : map->backends) {
    if (backend.state == cluster::BackendState::kRemoved || backend.by_operator ||
        serial == shard.primary.backend || shard.find_enlisted(serial) == nullptr) {
      continue;
    }
    const Server& server = server_of(map, serial);
    if (server.process() == 0 && server.appends() && server.saved_elements()[kOriginalKeys]) {
      agenda.violate("the shard begins empty, although a stopped server has its data in a file");
    }
  }
}

void Site::recover(const Map& earlier) {
  auto next = std::make_shared<cluster::ClusterMap>(*earlier);
  const cluster::Recover change{.generation = map->generation + 1,
                                .raise_configurations_by = 1'000};
  if (!cluster::apply(*next, map->index + 1, change)) agenda.violate("the recovery was refused");
  agenda.count(kRecoveries);
  announce(std::move(next));
}

void Site::announce(Map next) {
  map = std::move(next);
  if (agenda.is_verbose()) agenda.say("MAP %u: %s", shard_in(map).index, text_of(map).c_str());
  review();
  on_commit();
}

void Site::review() {
  const cluster::Shard& shard = shard_in(map);
  const auto is_whole = [&](const cluster::ShardServer& named) {
    const Server& server = server_of(map, named.backend);
    return server.process() != 0 && !server.is_spoiled() && !server.is_neighbour() &&
           (!server.has_diverged() || named == shard.primary) &&
           (server.run_id() == named.run_id || (!shard.is_open() && server.process() == 1));
  };
  const bool has_copy =
      has_followers(pool_in(map).rules.consistency) &&
      std::ranges::any_of(shard.followers, [&](const cluster::Follower& follower) {
        return follower.stage == FollowerStage::kCounts && is_whole(follower.server);
      });
  oracle.note_cover(is_whole(shard.primary) || has_copy, shard.since, primary());
}

}  // namespace quorate::shard_simulation
