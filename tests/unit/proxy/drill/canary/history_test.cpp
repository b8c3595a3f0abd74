// Compares the search for linearizability with a brute-force checker on short histories.
#include "proxy/drill/canary/history.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "consensus/base/random.h"
#include "tests/unit/effort.h"

namespace quorate::canary {
namespace {

base::Instant at(int64_t us) { return base::Instant(std::chrono::microseconds(us)); }

std::string bulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

/// A model of one key (a string, a list or absent) that follows Redis' documentation.
struct Register {
  bool is_there = false;
  bool expires = false;
  std::string text;
  std::vector<std::string> list;

  std::string run(const Event& event) {
    const bool was_there = is_there;
    switch (event.verb) {
      case Verb::kGet: return is_there ? bulk(text) : "_\r\n";
      case Verb::kSet: *this = {true, false, event.text, {}}; return "+OK\r\n";
      case Verb::kSetExpiring: *this = {true, true, event.text, {}}; return "+OK\r\n";
      case Verb::kSetIfAbsent:
        if (was_there) return "_\r\n";
        *this = {true, false, event.text, {}};
        return "+OK\r\n";
      case Verb::kAppend:
        is_there = true;
        text += event.text;
        return ":" + std::to_string(text.size()) + "\r\n";
      case Verb::kPush:
        is_there = true;
        list.push_back(event.text);
        return ":" + std::to_string(list.size()) + "\r\n";
      case Verb::kPop: {
        if (!is_there) return "_\r\n";
        const std::string first = bulk(list.front());
        list.erase(list.begin());
        is_there = !list.empty();
        return first;
      }
      case Verb::kRange: {
        std::string all = "*" + std::to_string(list.size()) + "\r\n";
        for (const std::string& one : list) all += bulk(one);
        return all;
      }
      default: *this = {}; return was_there ? ":1\r\n" : ":0\r\n";
    }
  }
};

bool may_come_first(const std::vector<Event>& events, uint32_t done, size_t index) {
  for (size_t i = 0; i < events.size(); ++i) {
    const Event& other = events[i];
    if ((done & 1u << i) != 0 || i == index || other.known != EventOutcome::kSucceeded) continue;
    if (other.ended < events[index].began) return false;
    if (i < index && other.client == events[index].client) return false;
  }
  return true;
}

bool some_order_fits(const std::vector<Event>& events, uint32_t done, const Register& value) {
  bool is_whole = true;
  for (size_t i = 0; i < events.size(); ++i) {
    const Event& event = events[i];
    if ((done & 1u << i) != 0 || event.known == EventOutcome::kFailed) continue;
    const bool is_acknowledged = event.known == EventOutcome::kSucceeded;
    is_whole &= !is_acknowledged;
    if (!may_come_first(events, done, i)) continue;
    Register next = value;
    const std::string reply = next.run(event);
    if (is_acknowledged && reply != event.reply) continue;
    if (some_order_fits(events, done | 1u << i, next)) return true;
  }
  return is_whole || (value.expires && some_order_fits(events, done, {}));
}

/// Returns a random history of a register, sometimes with a wrong reply.
std::vector<Event> draw(base::Random& random) {
  constexpr Verb kOfStrings[] = {Verb::kGet,         Verb::kGet,         Verb::kSet,
                                 Verb::kSetExpiring, Verb::kSetIfAbsent, Verb::kAppend,
                                 Verb::kDelete};
  constexpr Verb kOfLists[] = {Verb::kPush, Verb::kPush,  Verb::kPush,  Verb::kPop,
                               Verb::kPop,  Verb::kRange, Verb::kDelete};
  const auto& verbs = random.below(2) == 0 ? kOfStrings : kOfLists;
  std::vector<Event> events(2 + random.below(5));
  std::vector<std::pair<base::Instant, size_t>> order;
  for (size_t i = 0; i < events.size(); ++i) {
    Event& event = events[i];
    event.client = static_cast<uint32_t>(random.below(3));
    event.verb = verbs[random.below(std::size(verbs))];
    event.text = "v" + std::to_string(8 + i);
    const auto began = static_cast<int64_t>(i) * 10;
    const int64_t lasts = random.between(1, 40);
    event.began = at(began);
    event.ended = at(began + lasts);
    const uint64_t end = random.below(10);
    event.known = end < 7   ? EventOutcome::kSucceeded
                  : end < 9 ? EventOutcome::kUnknown
                            : EventOutcome::kFailed;
    const bool has_effect = event.known == EventOutcome::kSucceeded || random.below(2) == 0;
    if (has_effect) order.emplace_back(at(began + random.between(0, lasts)), i);
  }
  std::ranges::sort(order);
  Register value;
  for (const auto& [when, i] : order) events[i].reply = value.run(events[i]);
  const size_t one = random.below(events.size());
  const size_t other = random.below(events.size());
  if (random.below(2) == 0) std::swap(events[one].reply, events[other].reply);
  return events;
}

TEST_CASE("history: what no order of the operations explains is a violation, and nothing else") {
  base::Random random(7);
  int violations = 0;
  const int histories = test::effort(20'000);
  for (int i = 0; i < histories; ++i) {
    const std::vector<Event> events = draw(random);
    History history;
    for (const Event& event : events) history.add(event);
    const bool fits = some_order_fits(events, 0, {});
    violations += fits ? 0 : 1;
    const auto found = history.violation();
    REQUIRE_MESSAGE(fits == !found, "history " << i << " " << found.value_or("is missed"));
  }
  CHECK(violations > histories / 10);
  CHECK(violations < histories * 9 / 10);
}

TEST_CASE("history: many operations with unknown ends do not make the search long") {
  // Thirty writes have an unknown outcome. Then reads see two different values.
  History history;
  const auto add = [&history](uint32_t client, Verb verb, int text, EventOutcome known, int64_t us,
                              const std::string& reply) {
    Event event;
    event.client = client;
    event.verb = verb;
    event.text = "v" + std::to_string(text);
    event.began = at(us);
    event.ended = at(us + 5);
    event.known = known;
    event.reply = reply;
    history.add(event);
  };
  for (int i = 0; i < 30; ++i) {
    add(1,
        i % 3 == 0   ? Verb::kSet
        : i % 3 == 1 ? Verb::kAppend
                     : Verb::kDelete,
        100 + i, EventOutcome::kUnknown, i * 10, "");
  }
  add(2, Verb::kGet, 200, EventOutcome::kSucceeded, 1000, "$4\r\nv103\r\n");
  add(2, Verb::kGet, 201, EventOutcome::kSucceeded, 1010, "$4\r\nv106\r\n");
  CHECK_FALSE(history.violation());
  add(2, Verb::kGet, 202, EventOutcome::kSucceeded, 1020, "$4\r\nv103\r\n");
  CHECK(history.violation());
}

/// An event of the histories below. An empty reply stands for an unknown outcome.
struct Row {
  int64_t began;
  int64_t ended;
  Verb verb;
  std::string text;
  std::string reply;
};

std::optional<bool> verdict_on(const std::vector<Row>& rows, uint64_t steps = 1000) {
  History history;
  for (const Row& row : rows) {
    history.add({.client = static_cast<uint32_t>(history.size()),
                 .verb = row.verb,
                 .text = row.text,
                 .began = at(row.began),
                 .ended = at(row.ended),
                 .known = row.reply.empty() ? EventOutcome::kUnknown : EventOutcome::kSucceeded,
                 .reply = row.reply});
  }
  return history.is_linearizable(steps);
}

// The histories of tests/integration/harness/linearizable_test.py. A set stands for the hash.
TEST_CASE("history: the search agrees with the checker of the integration tests") {
  using enum Verb;
  const auto get = [](int64_t began, const std::string& value) {
    return Row{began, began + 1, kGet, "", value.empty() ? "_\r\n" : bulk(value)};
  };
  const auto set = [](int64_t ended) { return Row{0, ended, kSet, "v1", "+OK\r\n"}; };
  CHECK(verdict_on({set(1), get(2, "v1")}) == true);
  CHECK(verdict_on({set(1), get(2, "")}) == false);
  CHECK(verdict_on({set(3), get(1, "")}) == true);
  CHECK(verdict_on({set(3), get(1, "v1")}) == true);
  CHECK(verdict_on({set(9), get(1, "v1"), get(3, "")}) == false);

  const Row open{0, 0, kSet, "v1", ""};
  CHECK(verdict_on({open, get(5, ""), get(7, "v1")}) == true);
  CHECK(verdict_on({open, get(5, "")}) == true);
  CHECK(verdict_on({open, get(5, "v1"), get(7, "")}) == false);

  const auto incr = [](int64_t began, int sum) {
    return Row{began, began + 1, kIncrement, "1",
               sum == 0 ? "" : ":" + std::to_string(sum) + "\r\n"};
  };
  CHECK(verdict_on({incr(0, 1), incr(2, 2), get(4, "2")}) == true);
  CHECK(verdict_on({incr(0, 1), incr(2, 3)}) == false);
  CHECK(verdict_on({incr(0, 1), incr(1, 0), incr(2, 3)}) == true);
  CHECK(verdict_on({incr(0, 1), incr(2, 1)}) == false);

  const auto add = [](int64_t began, const char* member) {
    return Row{began, began + 1, kAdd, member, ":1\r\n"};
  };
  const Row both{4, 5, kMembers, "", "*2\r\n" + bulk("v1") + bulk("v2")};
  CHECK(verdict_on({add(0, "v2"), add(2, "v1"), both}) == true);
  CHECK(verdict_on({add(0, "v1"), add(2, "v1")}) == false);
  CHECK(verdict_on({add(0, "v1"), both}) == false);
}

TEST_CASE("history: a search that runs out of steps gives no verdict") {
  std::vector<Row> rows;
  for (int i = 0; i < 8; ++i) rows.push_back({i, i, Verb::kAdd, "v" + std::to_string(i), ""});
  rows.push_back({10, 11, Verb::kMembers, "", "*1\r\n" + bulk("v9")});
  CHECK_FALSE(verdict_on(rows, 100).has_value());
  CHECK(verdict_on(rows, 100'000) == false);
}

}  // namespace
}  // namespace quorate::canary
