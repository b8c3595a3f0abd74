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

namespace quorate::canary {
namespace {

using namespace std::chrono_literals;

/// What the store does with one command.
struct Fate {
  Known known = Known::kSucceeded;
  int effects = 1;  ///< how often a write takes effect
  base::Duration effect_after = 1ms;
  base::Duration reply_after = 2ms;
  std::optional<Sight> shown;  ///< replaces the key's content in the reply
};

Fate refusal() { return {.known = Known::kFailed, .effects = 0}; }
Fate silence(const Order& order) {
  return {.known = no_reply(order, "").known, .effects = 0, .reply_after = 2s};
}

uint32_t member_in_test(const std::string& key) { return std::hash<std::string>()(key) % 5; }

class Stage {
 public:
  explicit Stage(Rules rules = {}, uint64_t seed = 1)
      : workload(completed(std::move(rules)), seed, now, 0) {}

  void run(base::Duration length) {
    const base::Instant end = now + length;
    while (now < end) step();
  }
  drill::Findings finish(base::Duration patience = 5s) {
    workload.finish(patience, now);
    const base::Instant limit = now + 10min;
    while (!workload.is_over(now) && now < limit) step();
    REQUIRE(now < limit);
    return workload.findings(true, now);
  }
  drill::Findings progress() const { return workload.findings(false, now); }

  base::Instant now{};
  Workload workload;
  std::function<Fate(const Order&)> fate = [](const Order&) { return Fate(); };
  std::map<std::string, Sight> store;

 private:
  static Rules completed(Rules rules) {
    rules.member_of = member_in_test;
    rules.members = 5;
    rules.checks_linearizability = true;
    return rules;
  }

  void step() {
    while (const auto order = workload.next(now)) send(*order);
    const base::Instant next = workload.next_deadline(now);
    if (events_.empty() || events_.begin()->first > next) {
      now = next;
      return;
    }
    auto event = events_.extract(events_.begin());
    now = std::max(now, event.key());
    event.mapped()();
  }

  void send(const Order& order) {
    const Fate how = fate(order);
    const auto reply = std::make_shared<Reply>(Reply{how.known, {}, "ERR"});
    events_.emplace(now + how.effect_after, [=, this] {
      reply->sight = execute(order, how.effects);
      if (how.shown) reply->sight = *how.shown;
    });
    events_.emplace(now + how.reply_after, [=, this] { workload.on_reply(order, *reply, now); });
  }

  Sight execute(const Order& order, int effects) {
    if (order.action == Action::kDelete && effects != 0) store.erase(order.key.name);
    if (order.action == Action::kWrite) {
      const Writes write = Writes{1} << order.write;
      for (int i = 0; i < effects; ++i) {
        Sight& value = store[order.key.name];
        if (order.key.shape == Shape::kRegister) value = {};
        value.twice |= value.once & write;
        value.once |= write;
      }
    }
    const auto found = store.find(order.key.name);
    const bool shows = order.action == Action::kRead || order.key.shape == Shape::kCounter;
    return shows && found != store.end() ? found->second : Sight();
  }

  std::multimap<base::Instant, std::function<void()>> events_;
};

void check_no_alarm(const drill::Findings& found) {
  CHECK(found.lost == 0);
  CHECK(found.stale_reads == 0);
  CHECK(found.unexpected == 0);
  CHECK(found.violation == "");
}

/// Gives `fate` to the first command that `is_wanted`. Returns where that command is noted.
std::shared_ptr<std::optional<Order>> plant(Stage& stage, Fate fate,
                                            std::function<bool(const Order&)> is_wanted) {
  auto hit = std::make_shared<std::optional<Order>>();
  stage.fate = [=](const Order& order) {
    if (*hit || !is_wanted(order)) return Fate();
    *hit = order;
    return fate;
  };
  return hit;
}

std::function<bool(const Order&)> write_of(Shape shape, uint32_t write) {
  return [=](const Order& order) {
    return order.action == Action::kWrite && order.key.shape == shape && order.write == write;
  };
}

constexpr Shape kShapes[] = {Shape::kRegister, Shape::kCounter, Shape::kSet};

TEST_CASE("canaries: they keep to their rate, reach every member, and leave no key") {
  Stage stage;
  std::map<uint32_t, int> by_member;
  size_t commands = 0;
  stage.fate = [&](const Order& order) {
    ++by_member[member_in_test(order.key.name)];
    commands += request_for(cluster::Protocol::kRedis, order, 1s).commands.size();
    return Fate();
  };
  stage.run(20s);
  CHECK(commands > 3900);
  CHECK(commands <= 4010);
  REQUIRE(by_member.size() == 5);
  for (const auto& [member, count] : by_member) CHECK(count > 400);
  const drill::Findings found = stage.finish();
  check_no_alarm(found);
  CHECK(found.acknowledged > 1000);
  CHECK(found.there() == found.acknowledged);
  CHECK(found.linearizable == true);
  CHECK(found.longest_pause < 5ms);
  CHECK(stage.store.empty());
}

TEST_CASE("canaries: errors, unknown outcomes and late effects raise no alarm") {
  for (uint64_t seed = 0; seed < 40; ++seed) {
    CAPTURE(seed);
    Stage stage({.is_cache = seed % 4 == 0}, seed);
    base::Random random(seed);
    const auto us = [&](int64_t most) {
      return std::chrono::microseconds(random.between(1, most));
    };
    stage.fate = [&](const Order& order) {
      Fate fate{.effect_after = us(20'000)};
      fate.reply_after = fate.effect_after + us(20'000);
      if (random.below(100) > seed) return fate;
      if (order.action != Action::kWrite || random.below(2) == 0) return refusal();
      fate.known = Known::kUnknown;
      fate.effects = static_cast<int>(random.below(2));
      if (random.below(2) == 0) fate.effect_after = us(3'000'000);
      return fate;
    };
    stage.run(8s);
    const drill::Findings found = stage.finish(1min);
    check_no_alarm(found);
    CHECK(found.there() == found.acknowledged);
    CHECK(found.linearizable == true);
  }
}

TEST_CASE("canaries: one dropped write is found and named, in every shape and at every place") {
  for (const Shape shape : kShapes) {
    for (const uint32_t write : {0u, 1u, 7u, kWritesPerKey - 1}) {
      Stage stage;
      // A counter's reply must not betray the loss: the proxy that drops the write makes it up.
      const auto hit = plant(stage, {.effects = 0, .shown = Sight{(Writes{2} << write) - 1}},
                             write_of(shape, write));
      stage.run(12s);
      CHECK(stage.progress().lost == 1);
      const drill::Findings found = stage.finish();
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
  stage.fate = [&](const Order& order) {
    if (key.empty() && write_of(Shape::kCounter, 3)(order)) {
      key = order.key.name;
      return Fate{.effects = 0, .shown = Sight{0b1111}};
    }
    const bool is_next = order.key.name == key && order.action == Action::kWrite;
    return Fate{.known = is_next ? Known::kUnknown : Known::kSucceeded};
  };
  stage.run(5s);
  CHECK(stage.finish().lost == 1);
}

TEST_CASE("canaries: a failover to an old copy loses exactly the writes that the copy lacks") {
  Stage stage({.rate = 100});
  const auto pause = [&] {
    stage.fate = [](const Order&) { return refusal(); };
    stage.run(100ms);
    stage.fate = [](const Order&) { return Fate(); };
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
  const drill::Findings found = stage.finish();
  CHECK(later > 500);
  CHECK(found.lost == later);
  CHECK(found.lost_writes.size() == 100);
}

TEST_CASE("canaries: a stale read is no lost write") {
  for (const Shape shape : kShapes) {
    Stage stage;
    stage.run(1s);
    plant(stage, {.shown = Sight{1}}, [&](const Order& order) {
      return order.action == Action::kRead && order.key.shape == shape &&
             stage.store[order.key.name].once >= 0b1000;
    });
    stage.run(3s);
    const drill::Findings found = stage.finish();
    CHECK(found.stale_reads == 1);
    CHECK(found.lost == 0);
    CHECK(found.linearizable == false);
  }
}

TEST_CASE("canaries: a write is unexpected if it counts twice, or although it has failed") {
  for (const Fate& fate : {Fate{.effects = 2}, Fate{.known = Known::kFailed}}) {
    Stage stage;
    plant(stage, fate, write_of(Shape::kCounter, 4));
    stage.run(3s);
    const drill::Findings found = stage.finish();
    CHECK(found.unexpected == 1);
    CHECK(found.lost == 0);
  }
}

TEST_CASE("canaries: only the search sees an unknown write that comes and goes") {
  KeyBook book(Shape::kSet, false);
  const auto at = [](int ms) { return base::Instant(std::chrono::milliseconds(ms)); };
  book.on_reply({.action = Action::kWrite, .write = book.begin_write(at(0))}, {Known::kUnknown},
                at(1));
  book.on_reply({.action = Action::kRead, .began = at(2)}, {Known::kSucceeded, {1}}, at(3));
  CHECK(book.history({}).is_linearizable(100) == true);
  book.on_reply({.action = Action::kRead, .began = at(4)}, {Known::kSucceeded, {0}}, at(5));
  CHECK(book.lost() == 0);
  CHECK(book.history({}).is_linearizable(100) == false);
}

TEST_CASE("canaries: a key that a cache forgets is missed, but an old value is a loss") {
  Stage stage({.is_cache = true});
  stage.run(5s);
  stage.store.clear();
  stage.run(5s);
  check_no_alarm(stage.progress());
  plant(stage, {.effects = 0}, write_of(Shape::kRegister, 5));
  stage.run(10s);
  const drill::Findings found = stage.finish();
  CHECK(found.missed > 300);
  CHECK(found.lost == 1);
}

TEST_CASE("canaries: a stalled member stops no other, and its writes are unchecked") {
  Stage stage;
  uint64_t stalled_writes = 0;
  stage.fate = [&](const Order& order) {
    if (member_in_test(order.key.name) == 2 && order.action == Action::kWrite) ++stalled_writes;
    return Fate();
  };
  stage.run(10s);
  const uint64_t before = stage.progress().acknowledged;
  stage.fate = [](const Order& order) {
    return member_in_test(order.key.name) == 2 ? silence(order) : Fate();
  };
  stage.run(10s);
  CHECK(stage.progress().longest_pause > 9800ms);
  const drill::Findings found = stage.finish();
  check_no_alarm(found);
  CHECK(found.acknowledged - before > before * 9 / 10);
  CHECK(found.unchecked == stalled_writes);
}

TEST_CASE("canaries: a pause of writes is measured closely, although reads succeed") {
  Stage stage;
  stage.run(2s);
  stage.fate = [](const Order& order) {
    const bool is_hit = member_in_test(order.key.name) == 1 && order.action == Action::kWrite;
    return is_hit ? refusal() : Fate();
  };
  stage.run(3s);
  stage.fate = [](const Order&) { return Fate(); };
  stage.run(2s);
  const drill::Findings found = stage.finish();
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
  const drill::Findings found = stage.finish();
  check_no_alarm(found);
  CHECK(found.there() == found.acknowledged);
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
  const drill::Findings found = stage.finish();
  check_no_alarm(found);
  CHECK(found.unchecked == before);
}

}  // namespace
}  // namespace quorate::canary
