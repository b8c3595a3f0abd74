#include "tests/simulation/near_cache/steady.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "backends/wire/resp_write.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/near_cache/servers.h"
#include "tests/simulation/relay/plans.h"

namespace quorate::near_cache_simulation {

namespace {

using namespace std::chrono_literals;

constexpr uint64_t kUncountedReads = 100;
constexpr uint64_t kCountedReads = 200;
constexpr base::Duration kOneWay = 200us;

std::shared_ptr<const relay::ServingPlan> steady_plan(bool is_for_sidecars) {
  relay::PoolPlan settings = simulation::default_settings(cluster::Protocol::kRedis);
  settings.policies.near_cache_prefixes = {""};
  if (is_for_sidecars) {
    settings.limits.near_cache_max_staleness = 2s;
    settings.limits.near_cache_admit_after = 4;
  }
  return simulation::make_plan(settings, {{.letter = 'A'}});
}

class SteadyReader {
 public:
  SteadyReader(uint64_t seed, bool is_for_sidecars)
      : random_(seed), loop_(seed, steady_plan(is_for_sidecars)) {
    // A cache costs most at low rates.
    if (!is_for_sidecars) rate_ = 1 + random_.below(1 + random_.below(seed % 2 == 0 ? 100 : 20));
    if (!is_for_sidecars && random_.below(2) == 0) servers_.version = "8.0.0";
    servers_.write_directly({"SET", std::string(kKeys[0]), "v"});
  }

  /// Returns the commands that the server has got meanwhile.
  uint64_t read(uint64_t count) {
    const uint64_t before = servers_.commands;
    for (uint64_t i = 0; i < count; ++i) {
      const base::Instant next = loop_.now() + gap();
      client_.to_relay = reads_hash_ ? wire::encode_command({"HGET", kKeys[0], "field"})
                                     : wire::encode_command({"GET", kKeys[0]});
      loop_.read(client_);
      run_until(next);
      require(std::exchange(client_.from_relay, {}) == "$1\r\nv\r\n", "a read has a wrong reply");
    }
    return servers_.commands - before;
  }

  void check_idle() {
    run_until(loop_.now() + 1s);
    const uint64_t before = servers_.commands;
    run_until(loop_.now() + 1min);
    require(servers_.commands == before, "an idle cache sends a command");
    require(loop_.next_deadline() == base::kNever, "an idle cache has a timer");
  }

  uint64_t hits() const { return loop_.core().pools[0].counters.near_cache.hits; }

  void require(bool is_true, const std::string& rule) const {
    if (!is_true) throw kit::Violation{rule + ", at " + std::to_string(rate_) + " reads a second"};
  }

 private:
  base::Duration gap() {
    const base::Duration mean = base::Duration(1s) / static_cast<int64_t>(rate_);
    if (is_regular_) return mean;
    base::Duration drawn = mean / 8;
    while (random_.below(8) != 0) drawn += mean / 8;
    return drawn;
  }

  /// Returns false if the server has got nothing.
  bool exchange() {
    loop_.flush();
    for (const simulation::Dial& dial : loop_.take_dials()) loop_.connected(dial);
    loop_.flush();
    const uint64_t before = servers_.commands;
    loop_.for_each_socket([this](simulation::Socket& socket) {
      while (!socket.is_client && servers_.serve(socket)) continue;
    });
    if (servers_.commands == before) return false;
    loop_.advance_to(loop_.now() + 2 * kOneWay);
    loop_.for_each_socket([this](simulation::Socket& socket) { loop_.read(socket); });
    return true;
  }

  void run_until(base::Instant end) {
    while (true) {
      while (exchange()) continue;
      if (loop_.now() >= end) return;
      // A timer fires 1 ms late.
      loop_.advance_to(std::min(std::clamp(loop_.next_deadline(), loop_.now(), end) + 1ms, end));
    }
  }

  base::Random random_;
  const bool is_regular_ = random_.below(2) == 0;
  const bool reads_hash_ = random_.below(2) == 0;
  uint64_t rate_ = 3;
  Servers servers_;
  simulation::RelayLoop loop_;
  simulation::Socket& client_ = loop_.accept(0);
};

}  // namespace

void check_steady_reads(uint64_t seed) {
  const bool is_for_sidecars = seed % 8 == 0;
  SteadyReader reader(seed, is_for_sidecars);
  reader.read(kUncountedReads);
  if (is_for_sidecars) reader.require(10 * reader.hits() >= 9 * kUncountedReads, "too few hits");
  const uint64_t commands = reader.read(kCountedReads);
  reader.require(
      10 * commands <= 11 * kCountedReads,
      std::to_string(kCountedReads) + " reads cost " + std::to_string(commands) + " commands");
  reader.check_idle();
}

}  // namespace quorate::near_cache_simulation
