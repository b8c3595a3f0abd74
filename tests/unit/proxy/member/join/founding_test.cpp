#include "proxy/member/join/founding.h"

#include <doctest/doctest.h>

#include <optional>

#include "consensus/base/error.h"
#include "consensus/base/random.h"
#include "proxy/member/join/joining.h"

namespace quorate::member {
namespace {

/// Three founders whose questions and answers take any time, and whose disks get lost.
class FoundersWorld {
 public:
  explicit FoundersWorld(uint64_t seed) : random_(seed) {
    for (const char* name : {"a", "b", "c"}) lose_disk(name);
  }

  /// Returns false if a log has seen two disks vote under one id.
  bool step(bool has_faults) {
    const std::string name = any_name();
    Host& host = hosts_.at(name);
    const uint64_t dice = random_.below(100);
    if (has_faults && dice < 4) {
      lose_disk(name);
    } else if (has_faults && dice < 6) {
      restart(name);
    } else if (!host.state.has_log) {
      ask(host, has_faults && dice < 12);
    } else if (const Host& other = hosts_.at(any_name()); other.state.has_log) {
      return host.voters.try_emplace(other.state.name, other.state.disk).first->second ==
             other.state.disk;
    }
    return true;
  }

  bool is_founded() const {
    return std::ranges::all_of(hosts_, [](const auto& one) { return one.second.state.has_log; });
  }

 private:
  struct Host {
    FounderState state;
    std::optional<Founding> founding{};
    std::map<std::string, std::optional<FounderState>> open{};  ///< answers on their way
    FounderDisks voters{};                                      ///< as this log has seen them
  };

  std::string any_name() { return {static_cast<char>('a' + random_.below(3))}; }

  void lose_disk(const std::string& name) {
    hosts_[name] = {{.name = name, .disk = ++last_disk_, .has_searched = true}};
    restart(name);
  }

  void restart(const std::string& name) {
    std::map<std::string, std::string> others = {{"a", "a"}, {"b", "b"}, {"c", "c"}};
    others.erase(name);
    hosts_.at(name).founding.emplace(others);
    hosts_.at(name).open.clear();
  }

  void ask(Host& host, bool fails) {
    if (host.open.empty()) {
      for (const std::string& address : host.founding->begin_round()) host.open[address];
    }
    const auto question = host.open.find(any_name());
    if (question == host.open.end()) return;
    if (!question->second) {
      question->second = hosts_.at(question->first).state;
      return;
    }
    base::Result<FounderState, std::string> answer = *question->second;
    if (fails) answer = base::Failure{std::string("cut")};
    host.founding->on_answer(question->first, answer);
    host.open.erase(question);
    if (!host.open.empty()) return;
    host.state.founded_with = host.founding->end_round(host.state).found_with;
    host.state.has_log = !host.state.founded_with.empty();
  }

  base::Random random_;
  std::map<std::string, Host> hosts_;
  uint64_t last_disk_ = 0;
};

Founding::Decision after_round(Founding& founding, const FounderState& own,
                               const std::string& answer) {
  for (const std::string& address : founding.begin_round())
    founding.on_answer(address, decode_founder(answer));
  return founding.end_round(own);
}

}  // namespace

TEST_CASE("founders without faults all take their ids, and no id passes to another disk") {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    FoundersWorld calm(seed);
    for (int step = 0; step < 5000 && !calm.is_founded(); ++step) calm.step(false);
    REQUIRE(calm.is_founded());
    FoundersWorld world(seed);
    bool is_safe = true;
    for (int step = 0; step < 1000 && is_safe; ++step) is_safe = world.step(true);
    REQUIRE(is_safe);
  }
}

TEST_CASE("one round of empty disks founds nothing, and neither do two with other disks") {
  Founding founding(std::map<std::string, std::string>{{"h:2", "b"}});
  const FounderState own{.name = "a", .disk = 1, .has_searched = true};
  const auto with_disk = [&](uint64_t disk) {
    return after_round(founding, own,
                       encode_founder({.name = "b", .disk = disk, .has_searched = true}));
  };
  CHECK(with_disk(2).found_with.empty());
  CHECK(with_disk(3).found_with.empty());
  CHECK(with_disk(3).found_with == FounderDisks{{"a", 1}, {"b", 3}});
}

TEST_CASE("a mark keeps a founder waiting until an operator gives that cluster up") {
  Founding founding({});
  FounderState own{.name = "a", .disk = 1};
  CHECK(after_round(founding, own, "").found_with.empty());
  own.has_searched = true;
  own.mark = "h:1 has the data of another cluster";
  CHECK(after_round(founding, own, "").problem.value().kind == base::ErrorKind::kServersAreMarked);
  own.ignores_marks = true;
  CHECK(after_round(founding, own, "").found_with.size() == 1);
}

TEST_CASE("a founder joins a caller, and waits for one that does not understand the question") {
  Founding founding({});
  founding.on_caller("h:4");
  const FounderState own{.name = "a", .disk = 1, .has_searched = true};
  const std::string error = encode_error(decode_question(R"({"op":"?"})").error());
  CHECK(after_round(founding, own, error).problem.value().text.ends_with("another version"));
  const auto decision = after_round(founding, own, encode_founder({.name = "d", .has_log = true}));
  CHECK(decision.join_through == std::vector<std::string>{"h:4"});
  CHECK(decision.found_with.empty());
}

}  // namespace quorate::member
