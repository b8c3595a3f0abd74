#include "proxy/control/io/component.h"

#include <doctest/doctest.h>

#include <string>

#include "proxy/member/random.h"
#include "proxy/member/standalone.h"

namespace quorate::control {

namespace {

/// Writes its name and each event to a trace. Its tick sets the phase to `next`.
class TracingComponent final : public Component {
 public:
  TracingComponent(const char* name, std::string& trace, Phase& phase, Phase next)
      : name_(name), trace_(trace), phase_(phase), next_(next) {}

  void on_plan() override { trace_ += name_ + ":plan "; }
  void on_tick(const Tick& tick) override {
    trace_ += name_ + (tick.is_serving ? ":serves " : ":drains ");
    phase_ = next_;
  }
  void close() override { trace_ += name_ + ":close "; }

 private:
  const std::string name_;
  std::string& trace_;
  Phase& phase_;
  const Phase next_;
};

}  // namespace

TEST_CASE("components get each event in the order of the list, and no tick after the stop") {
  member::Standalone membership(member::random_nonce(),
                                {.on_map = [](const auto&) {}, .on_events = [](const auto&) {}});
  Phase phase = Phase::kServing;
  std::string trace;
  TracingComponent named("b", trace, phase, Phase::kStopping);
  Components components(phase);
  components.emplace<TracingComponent>("a", trace, phase, Phase::kDraining);
  components.add(named);
  components.emplace<TracingComponent>("c", trace, phase, Phase::kStopping);
  components.set_membership(membership);
  components.on_plan();
  components.on_tick(false, {});
  components.close();
  CHECK(trace == "a:plan b:plan c:plan a:serves b:drains a:close b:close c:close ");
}

}  // namespace quorate::control
