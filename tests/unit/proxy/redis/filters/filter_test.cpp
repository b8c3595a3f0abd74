#include "proxy/redis/filters/filter.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>

namespace quorate::redis {

namespace {

/// Appends its letter to the command, in the pools whose name has that letter.
struct LetterFilter final : Filter {
  explicit LetterFilter(char own) : letter(own) {}
  bool is_needed(const PoolPlan& pool) const override {
    return pool.name.find(letter) != std::string::npos;
  }
  DispatchResult run(const Command& command, const Next& next) override {
    if (waits) return Wait::kAnswered;
    const std::string raw = std::string(command.raw) + letter;
    return next({command.session, command.spec, command.arguments, raw});
  }

  char letter;
  bool waits = false;
};

struct TwoFilters {
  void adopt(const std::string& pool_name) {
    auto pool = std::make_shared<PoolPlan>();
    pool->name = pool_name;
    auto plan = std::make_shared<relay::ServingPlan>();
    plan->pools = {nullptr, pool};
    core.pools.adopt(plan);
    chain.on_plan();
  }
  /// Returns what the end of the chain gets.
  std::string run() {
    link::PoolCounters counters;
    Session session({}, 1, link::Flavor::kResp2, 1, {}, counters);
    std::string seen = "nothing";
    const DispatchResult result =
        chain.run(1, {session, *wire::find_command("ping"), {}, ""}, [&](const Command& command) {
          seen = command.raw;
          return kDone;
        });
    CHECK(result.is_done() == (seen != "nothing"));
    return seen;
  }

  relay::ProcessFacts facts;
  Core core{0, 1, facts};
  LetterFilter a{'a'};
  LetterFilter b{'b'};
  FilterChain chain{core, {&a, &b}};
};

}  // namespace

TEST_CASE_FIXTURE(TwoFilters, "a pool gains the filters that it needs, in order, and keeps them") {
  adopt("");
  CHECK(run().empty());
  adopt("b");
  CHECK(run() == "b");
  adopt("a");
  CHECK(run() == "ab");
}

TEST_CASE_FIXTURE(TwoFilters, "a filter that does not call the next one ends the dispatch") {
  adopt("ab");
  a.waits = true;
  CHECK(run() == "nothing");
}

}  // namespace quorate::redis
