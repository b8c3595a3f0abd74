#include "tests/simulation/migration/world.h"

#include <algorithm>
#include <utility>

namespace quorate::migration_simulation {
namespace {

using std::chrono::milliseconds;

constexpr size_t kVoters = 3;
constexpr size_t kProxies = 3;
constexpr Value kOrphanValue = 1'000'000;
constexpr milliseconds kTick{250};
/// These count from the end of the last fault.
constexpr milliseconds kLongestPause{cluster::kDefaultMaxPauseMs + 500};
constexpr milliseconds kLongestMigration{150'000};

}  // namespace

World::World(Scheduler& scheduler)
    : scheduler_(scheduler),
      site_(scheduler, Version(first_map(scheduler), nullptr)),
      leader_(site_),
      operator_(site_),
      migrations_(scheduler.one_in(2)   ? 1
                  : scheduler.one_in(4) ? 3
                                        : 2),
      steps_per_command_(size_t{1} << scheduler.below(4)) {}

std::string World::describe() const {
  return std::string("consistency ") + to_string(site_.latest().pool().spec.consistency) + ", " +
         std::to_string(migrations_) + " migrations, " + std::to_string(faults_) + " faults";
}

void World::run() {
  set_up();
  for (size_t i = 0; i < migrations_; ++i) {
    choose_faults();
    for (const size_t group : operator_.migrate()) leader_.repair(group, scheduler_.latency());
    await_end();
    operator_.check_end();
  }
  // Whatever is still frozen wakes, and finds the final ring.
  faults_left_ = 0;
  for (size_t i = 0; i < kProxies; ++i) send_command();
  scheduler_.run_until(std::max(calm_from_, scheduler_.now()) + kTick);
  site_.check();
}

void World::set_up() {
  if (scheduler_.one_in(16)) site_.oracle.allow_orphans();
  for (size_t key = 0; key < kKeys; ++key) {
    Process& owner = site_.oracle.primary_of(site_.latest().owners[key]);
    if (site_.oracle.allows_orphans()) {
      Process& other = site_.oracle.primary_of((owner.group() + 1) % kGroups);
      site_.servers.write(other, key, kOrphanValue);
    }
    if (!scheduler_.one_in(5)) site_.oracle.write(owner, key, key + 1);
  }
  for (size_t group = 0; group < kGroups; ++group) leader_.repair_at_once(group);
  for (size_t i = 0; i < kVoters; ++i) voters_.emplace_back(site_, i);
  for (size_t i = 0; i < kProxies; ++i) proxies_.emplace_back(site_, i);
  voters_.front().leads = true;
  site_.on_commit = [this](const Version& version) { on_commit(version); };
  site_.on_cleanup = [this] { strike_at_cleanup(); };
  scheduler_.on_step = [this] { on_step(); };
}

void World::await_end() {
  const Instant began = scheduler_.now();
  while (site_.latest().pool().migration) {
    scheduler_.run_for(kTick);
    for (Voter& voter : voters_) voter.tick();
    const Instant now = scheduler_.now();
    if (!site_.latest().is_in(cluster::MigrationState::kPaused)) unpaused_at_ = now;
    if (now > std::max(calm_from_, unpaused_at_) + kLongestPause)
      throw Violation{"the pause does not end"};
    if (now > std::max(calm_from_, began) + kLongestMigration)
      throw Violation{"the migration does not end"};
    if (now > calm_from_ + kLongestPause) operator_.read_status();
  }
}

void World::on_commit(const Version& version) {
  if (!version.is_in(cluster::MigrationState::kPaused)) unpaused_at_ = scheduler_.now();
  const bool is_cleaning = version.is_in(cluster::MigrationState::kCleaning);
  if (!std::exchange(is_cleaning_, is_cleaning) && is_cleaning) strike_after_cutover();
  for (Voter& voter : voters_) voter.on_commit(version);
  for (Proxy& proxy : proxies_) proxy.on_commit(version);
  on_step();
}

void World::on_step() {
  const bool is_paused = site_.latest().is_in(cluster::MigrationState::kPaused);
  if (is_paused || scheduler_.one_in(steps_per_command_)) send_command();
  if (scheduler_.one_in(8)) save_by_rules();
  if (faults_left_ == 0 || !scheduler_.one_in(is_paused ? steps_per_fault_ / 4 : steps_per_fault_))
    return;
  --faults_left_;
  scheduler_.after(scheduler_.latency(), [this] { strike(); });
}

void World::save_by_rules() {
  Process& process = site_.servers[scheduler_.below(kServers)];
  if (!process.is_alive() || !has_files(process.disk->persistence())) return;
  site_.servers.replicate(process).disk->sync();
  if (scheduler_.one_in(2)) site_.servers.save(process);
}

void World::send_command() {
  using enum Proxy::Command;
  constexpr std::array kMix{kGet, kGetAtReplica, kSet, kSet, kSet, kDelete};
  Proxy& proxy = proxies_[scheduler_.below(kProxies)];
  const Proxy::Command command = kMix[scheduler_.below(kMix.size())];
  proxy.dispatch(command, scheduler_.below(kKeys));
}

}  // namespace quorate::migration_simulation
