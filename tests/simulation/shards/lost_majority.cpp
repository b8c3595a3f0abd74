// `member recover` at a member whose map is old. The lost majority has gone on meanwhile, some
// servers die with it and return, and later its leader runs again. The promises: no loss is silent,
// no join deletes a missed write, and the older generation changes no role and no mark.
#include <algorithm>

#include "tests/simulation/shards/world.h"

namespace quorate::shard_simulation {
namespace {

constexpr Duration kLongestAbsence = 3s;
constexpr Duration kTimeToMark = 15s;

}  // namespace

void World::lose_majority() {
  repair();
  if (!scheduler_.violation().empty()) return;
  if (site_.mode() == cluster::Consistency::kNone) return recover();
  if (scheduler_.one_in(6)) return prove_calm_recovery();
  const Map earlier = site_.map;
  Server& survivor = *site_.servers[scheduler_.below(server_count_)];
  const Instant end = scheduler_.now() + scheduler_.between(300ms, 2500ms);
  if (!scheduler_.one_in(4)) survivor.cut(end);
  if (scheduler_.one_in(2)) strike_server(Fault::kEjectPrimary, site_.primary(), end);
  scheduler_.run_for(end - scheduler_.now());

  const Map lost = site_.map;
  leaders_.back().stop();
  of_lost_majority_ = site_.primary().elements() & site_.oracle.acknowledged();
  const Server* untouched = nullptr;
  for (size_t i = 0; i < server_count_; ++i) {
    Server* server = site_.servers[i];
    if (server == &survivor && !scheduler_.one_in(4)) continue;
    if (server != &survivor && scheduler_.one_in(3)) continue;
    if (!scheduler_.one_in(4)) server->save();
    server->kill();
    start_at(*server, scheduler_.now() + scheduler_.between(60ms, kLongestAbsence), true);
    if (scheduler_.one_in(4)) untouched = server;
  }
  recover_by_force(earlier);
  if (untouched != nullptr)
    leaders_.back().cut(*untouched, scheduler_.now() + kLongestAbsence + 3s);
  scheduler_.run_for(kLongestAbsence + 1s);
  run_older_generation(lost, untouched);
  scheduler_.run_for(2s);
  of_lost_majority_.reset();
}

/// All servers run, and the lost majority has done nothing.
void World::prove_calm_recovery() {
  scheduler_.run_for(300ms);
  if (flaw() != nullptr) return;
  const uint64_t losses = pool_in(site_.map).losses.count;
  recover_by_force(site_.map);
  scheduler_.run_for(100ms);
  for (Duration left = kTimeToMark; flaw() != nullptr; left -= 50ms) {
    if (left <= 0s) return scheduler_.violate("a recovery protects a server without a reason");
    scheduler_.run_for(50ms);
  }
  if (pool_in(site_.map).losses.count != losses)
    scheduler_.violate("a recovery records a loss, although the servers prove that there is none");
}

void World::run_older_generation(const Map& lost, const Server* untouched) {
  const auto has_new_mark = [this](const Server* server) {
    return !server->mark() || server->stored_mark().is_forged ||
           generation_of(*server->mark()) == site_.map->generation;
  };
  const auto is_marked = [&](const Server* server) {
    return server == untouched || server == site_.servers.back() || has_new_mark(server);
  };
  for (Duration left = kTimeToMark;
       shard_in(site_.map).is_recovering() || !std::ranges::all_of(site_.servers, is_marked);
       left -= 50ms) {
    if (left <= 0s) return scheduler_.violate("a server keeps the mark of an older generation");
    act_on_join_refusals(false);
    scheduler_.run_for(50ms);
  }
  // A restart takes the claim, so only the mark is left.
  for (size_t i = 0; i < server_count_; ++i) {
    Server& server = *site_.servers[i];
    if (!shard_in(site_.map).is_in_sync_set(site_.backend_of(server)->serial) &&
        scheduler_.one_in(2))
      restart(server);
  }
  Leader& older = older_leaders_.emplace_back(site_, 100 + older_leaders_.size(), lost);
  if (untouched == nullptr && scheduler_.one_in(2))
    older.cut(site_.primary(), scheduler_.now() + 2s);
  scheduler_.run_for(1500ms);
  older.stop();
}

}  // namespace quorate::shard_simulation
