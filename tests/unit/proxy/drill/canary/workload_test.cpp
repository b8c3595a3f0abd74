// Runs the canaries against a model of a store. The model can stall, fail and lie.
#include "proxy/drill/canary/workload.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proxy/drill/canary/commands.h"
#include "tests/unit/effort.h"

namespace quorate::canary {
namespace {

using namespace std::chrono_literals;

/// What the store does with one command.
struct Fate {
  EventOutcome known = EventOutcome::kSucceeded;
  int effects = 1;  ///< how often a write takes effect
  base::Duration effect_after = 1ms;
  base::Duration reply_after = 2ms;
  std::optional<ObservedValue> shown;  ///< replaces the key's content in the reply
};

Fate refusal() { return {.known = EventOutcome::kFailed, .effects = 0}; }
Fate silence(const Operation& operation) {
  return {.known = no_reply(operation, "").known, .effects = 0, .reply_after = 2s};
}

uint32_t node_in_test(const std::string& key) { return std::hash<std::string>()(key) % 5; }

class Stage {
 public:
  explicit Stage(WorkloadOptions options = {}, uint64_t seed = 1)
      : workload(completed(std::move(options)), seed, now, 0) {}

  void run(base::Duration length) {
    const base::Instant end = now + length;
    while (now < end) step();
  }
  drill::CanaryResults finish(base::Duration timeout = 5s) {
    workload.finish(timeout, now);
    const base::Instant limit = now + 10min;
    while (!workload.is_over(now) && now < limit) step();
    REQUIRE(now < limit);
    return workload.results(true, now);
  }
  drill::CanaryResults progress() const { return workload.results(false, now); }

  base::Instant now{};
  Workload workload;
  std::function<Fate(const Operation&)> fate = [](const Operation&) { return Fate(); };
  std::map<std::string, ObservedValue> store;

 private:
  static WorkloadOptions completed(WorkloadOptions options) {
    options.node_of = node_in_test;
    options.node_count = 5;
    options.checks_linearizability = true;
    return options;
  }

  void step() {
    while (const auto operation = workload.next(now)) send(*operation);
    const base::Instant next = workload.next_deadline(now);
    if (events_.empty() || events_.begin()->first > next) {
      now = next;
      return;
    }
    auto event = events_.extract(events_.begin());
    now = std::max(now, event.key());
    event.mapped()();
  }

  void send(const Operation& operation) {
    const Fate how = fate(operation);
    const auto reply = std::make_shared<Reply>(Reply{how.known, {}, "ERR"});
    events_.emplace(now + how.effect_after, [=, this] {
      reply->observed = execute(operation, how.effects);
      if (how.shown) reply->observed = *how.shown;
    });
    events_.emplace(now + how.reply_after,
                    [=, this] { workload.on_reply(operation, *reply, now); });
  }

  ObservedValue execute(const Operation& operation, int effects) {
    if (operation.action == Action::kDelete && effects != 0) store.erase(operation.key.name);
    if (operation.action == Action::kWrite) {
      const Writes write = Writes{1} << operation.write;
      for (int i = 0; i < effects; ++i) {
        ObservedValue& value = store[operation.key.name];
        if (operation.key.shape == KeyType::kRegister) value = {};
        value.twice |= value.once & write;
        value.once |= write;
      }
    }
    const auto found = store.find(operation.key.name);
    const bool shows =
        operation.action == Action::kRead || operation.key.shape == KeyType::kCounter;
    return shows && found != store.end() ? found->second : ObservedValue();
  }

  std::multimap<base::Instant, std::function<void()>> events_;
};

void check_no_alarm(const drill::CanaryResults& found) {
  CHECK(found.lost == 0);
  CHECK(found.stale_reads == 0);
  CHECK(found.unexpected == 0);
  CHECK(found.wrong_replies == 0);
  CHECK(found.violation == "");
}

/// Gives `fate` to the first command that `is_wanted`. Returns where that command is noted.
std::shared_ptr<std::optional<Operation>> plant(Stage& stage, Fate fate,
                                                std::function<bool(const Operation&)> is_wanted) {
  auto hit = std::make_shared<std::optional<Operation>>();
  stage.fate = [=](const Operation& operation) {
    if (*hit || !is_wanted(operation)) return Fate();
    *hit = operation;
    return fate;
  };
  return hit;
}

std::function<bool(const Operation&)> write_of(KeyType shape, uint32_t write) {
  return [=](const Operation& operation) {
    return operation.action == Action::kWrite && operation.key.shape == shape &&
           operation.write == write;
  };
}

constexpr KeyType kShapes[] = {KeyType::kRegister, KeyType::kCounter, KeyType::kSet};

TEST_CASE("canaries: they keep to their rate, reach every node, and leave no key") {
  Stage stage;
  std::map<uint32_t, int> by_node;
  size_t commands = 0;
  stage.fate = [&](const Operation& operation) {
    ++by_node[node_in_test(operation.key.name)];
    commands += request_for(cluster::Protocol::kRedis, operation, 1s).commands.size();
    return Fate();
  };
  stage.run(20s);
  CHECK(commands > 3900);
  CHECK(commands <= 4010);
  REQUIRE(by_node.size() == 5);
  for (const auto& [node, count] : by_node) CHECK(count > 400);
  const drill::CanaryResults found = stage.finish();
  check_no_alarm(found);
  CHECK(found.acknowledged > 1000);
  CHECK(found.verified() == found.acknowledged);
  CHECK(found.linearizable == true);
  CHECK(found.longest_pause < 5ms);
  CHECK(stage.store.empty());
}

TEST_CASE("canaries: a pool without sets gets only commands for strings") {
  Stage stage({.only_strings = true});
  std::map<KeyType, int> by_shape;
  stage.fate = [&](const Operation& operation) {
    ++by_shape[operation.key.shape];
    return Fate();
  };
  stage.run(10s);
  check_no_alarm(stage.finish());
  CHECK(by_shape.size() == 2);
  CHECK_FALSE(by_shape.contains(KeyType::kSet));
}

TEST_CASE("canaries: one changed or old value is one wrong reply, and no loss") {
  for (const bool is_foreign : {true, false}) {
    Stage stage;
    stage.run(1s);
    plant(stage, {.shown = ObservedValue{.is_foreign = is_foreign}},
          [](const Operation& operation) { return operation.action == Action::kRead; });
    stage.run(1s);
    const drill::CanaryResults found = stage.finish();
    CHECK(found.wrong_replies == 1);
    CHECK(found.stale_reads == (is_foreign ? 0 : 1));
    CHECK(found.violation.ends_with("no canary wrote") == is_foreign);
    CHECK(found.lost == 0);
    CHECK(found.linearizable == false);
  }
}

TEST_CASE("canaries: errors, unknown outcomes and late effects raise no alarm") {
  for (uint64_t seed = 0; seed < 40; seed += test::stride()) {
    CAPTURE(seed);
    Stage stage({.is_cache = seed % 4 == 0}, seed);
    base::Random random(seed);
    const auto us = [&](int64_t max) { return std::chrono::microseconds(random.between(1, max)); };
    stage.fate = [&](const Operation& operation) {
      Fate fate{.effect_after = us(20'000)};
      fate.reply_after = fate.effect_after + us(20'000);
      if (random.below(100) > seed) return fate;
      if (operation.action != Action::kWrite || random.below(2) == 0) return refusal();
      fate.known = EventOutcome::kUnknown;
      fate.effects = static_cast<int>(random.below(2));
      if (random.below(2) == 0) fate.effect_after = us(3'000'000);
      return fate;
    };
    stage.run(8s);
    const drill::CanaryResults found = stage.finish(1min);
    check_no_alarm(found);
    CHECK(found.verified() == found.acknowledged);
    CHECK(found.linearizable == true);
  }
}

TEST_CASE("canaries: one dropped write is found and named, in every shape and at every place") {
  for (const KeyType shape : kShapes) {
    for (const uint32_t write : {0u, 1u, 7u, kWritesPerKey - 1}) {
      Stage stage;
      // A counter's reply must not betray the loss: the proxy that drops the write makes it up.
      const auto hit =
          plant(stage, {.effects = 0, .shown = ObservedValue{(Writes{2} << write) - 1}},
                write_of(shape, write));
      stage.run(12s);
      CHECK(stage.progress().lost == 1);
      const drill::CanaryResults found = stage.finish();
      REQUIRE(found.lost_writes.size() == 1);
      CHECK(found.lost == 1);
      CHECK(found.lost_writes[0].command ==
            describe_write(cluster::Protocol::kRedis, hit->value().key, write));
      CHECK(found.linearizable == false);
    }
  }
}

TEST_CASE("canaries: a write with an unknown outcome does not make up for a lost increment") {
  Stage stage;
  std::string key;
  stage.fate = [&](const Operation& operation) {
    if (key.empty() && write_of(KeyType::kCounter, 3)(operation)) {
      key = operation.key.name;
      return Fate{.effects = 0, .shown = ObservedValue{0b1111}};
    }
    const bool is_next = operation.key.name == key && operation.action == Action::kWrite;
    return Fate{.known = is_next ? EventOutcome::kUnknown : EventOutcome::kSucceeded};
  };
  stage.run(5s);
  CHECK(stage.finish().lost == 1);
}

TEST_CASE("canaries: a failover to an old copy loses exactly the writes that the copy lacks") {
  Stage stage({.rate = 100});
  const auto pause = [&] {
    stage.fate = [](const Operation&) { return refusal(); };
    stage.run(100ms);
    stage.fate = [](const Operation&) { return Fate(); };
  };
  stage.run(30s);
  pause();
  const auto copy = stage.store;
  const uint64_t copied = stage.progress().acknowledged;
  stage.run(20s);
  pause();
  const uint64_t later = stage.progress().acknowledged - copied;
  stage.store = copy;
  stage.run(5s);
  const drill::CanaryResults found = stage.finish();
  CHECK(later > 500);
  CHECK(found.lost == later);
  CHECK(found.lost_writes.size() == 100);
}

TEST_CASE("canaries: a stale read is no lost write") {
  for (const KeyType shape : kShapes) {
    Stage stage;
    stage.run(1s);
    plant(stage, {.shown = ObservedValue{1}}, [&](const Operation& operation) {
      return operation.action == Action::kRead && operation.key.shape == shape &&
             stage.store[operation.key.name].once >= 0b1000;
    });
    stage.run(3s);
    const drill::CanaryResults found = stage.finish();
    CHECK(found.stale_reads == 1);
    CHECK(found.lost == 0);
    CHECK(found.linearizable == false);
  }
}

TEST_CASE("canaries: a write is unexpected if it counts twice, or although it has failed") {
  for (const Fate& fate : {Fate{.effects = 2}, Fate{.known = EventOutcome::kFailed}}) {
    Stage stage;
    plant(stage, fate, write_of(KeyType::kCounter, 4));
    stage.run(3s);
    const drill::CanaryResults found = stage.finish();
    CHECK(found.unexpected == 1);
    CHECK(found.lost == 0);
  }
}

TEST_CASE("canaries: only the search sees an unknown write that comes and goes") {
  KeyTracker tracker(KeyType::kSet, false);
  const auto at = [](int ms) { return base::Instant(std::chrono::milliseconds(ms)); };
  tracker.on_reply({.action = Action::kWrite, .write = tracker.begin_write(at(0))},
                   {EventOutcome::kUnknown}, at(1));
  tracker.on_reply({.action = Action::kRead, .began = at(2)}, {EventOutcome::kSucceeded, {1}},
                   at(3));
  CHECK(tracker.history({}).is_linearizable(100) == true);
  tracker.on_reply({.action = Action::kRead, .began = at(4)}, {EventOutcome::kSucceeded, {0}},
                   at(5));
  CHECK(tracker.lost() == 0);
  CHECK(tracker.history({}).is_linearizable(100) == false);
}

TEST_CASE("canaries: a key that a cache forgets is missed, but an old value is a loss") {
  Stage stage({.is_cache = true});
  stage.run(5s);
  stage.store.clear();
  stage.run(5s);
  check_no_alarm(stage.progress());
  plant(stage, {.effects = 0}, write_of(KeyType::kRegister, 5));
  stage.run(10s);
  const drill::CanaryResults found = stage.finish();
  CHECK(found.missed > 300);
  CHECK(found.lost == 1);
}

TEST_CASE("canaries: a stalled node stops no other, and its writes are unchecked") {
  Stage stage;
  uint64_t stalled_writes = 0;
  stage.fate = [&](const Operation& operation) {
    if (node_in_test(operation.key.name) == 2 && operation.action == Action::kWrite)
      ++stalled_writes;
    return Fate();
  };
  stage.run(10s);
  const uint64_t before = stage.progress().acknowledged;
  stage.fate = [](const Operation& operation) {
    return node_in_test(operation.key.name) == 2 ? silence(operation) : Fate();
  };
  stage.run(10s);
  CHECK(stage.progress().longest_pause > 9800ms);
  const drill::CanaryResults found = stage.finish();
  check_no_alarm(found);
  CHECK(found.acknowledged - before > before * 9 / 10);
  CHECK(found.unchecked == stalled_writes);
}

TEST_CASE("canaries: a pause of writes is measured closely, although reads succeed") {
  Stage stage;
  stage.run(2s);
  stage.fate = [](const Operation& operation) {
    const bool is_hit = node_in_test(operation.key.name) == 1 && operation.action == Action::kWrite;
    return is_hit ? refusal() : Fate();
  };
  stage.run(3s);
  stage.fate = [](const Operation&) { return Fate(); };
  stage.run(2s);
  const drill::CanaryResults found = stage.finish();
  CHECK(found.longest_pause > 2850ms);
  CHECK(found.longest_pause < 3100ms);
  CHECK(found.longest_pause_began_ms >= 2000);
  CHECK(found.longest_pause_began_ms < 2150);
  CHECK(found.errors < found.commands / 10);  // the retries are left out
}

TEST_CASE("canaries: a long run retires its keys, and its samples stay few") {
  Stage stage({.rate = 50, .watch_for = 30s});
  stage.run(10min);
  CHECK(stage.store.size() < 60);
  const drill::CanaryResults found = stage.finish();
  check_no_alarm(found);
  CHECK(found.verified() == found.acknowledged);
  CHECK(found.samples.size() <= 600);
  CHECK(found.samples[1].time_ms - found.samples[0].time_ms >= 1000);
  CHECK(found.samples[1].p99_us == 2000);
}

TEST_CASE("canaries: keys that have expired while the machine slept are unchecked, not lost") {
  Stage stage;
  stage.run(5s);
  const uint64_t before = stage.progress().acknowledged;
  stage.store.clear();
  stage.now += 1h;
  stage.run(5s);
  const drill::CanaryResults found = stage.finish();
  check_no_alarm(found);
  CHECK(found.unchecked == before);
}

}  // namespace
}  // namespace quorate::canary
