#include "proxy/control/discovery/address_choice.h"

#include <doctest/doctest.h>

#include <map>

namespace quorate::control {
namespace {

/// One proxy, with its DNS and the servers that it reaches.
struct NameView {
  using Ips = std::vector<std::string>;
  using Probe = AddressChoice::Probe;

  AddressChoice choice;
  std::map<std::string, std::string> run_ids = {
      {"10.0.0.1", "one"}, {"10.0.0.2", "two"}, {"10.0.0.3", "three"}};

  void look_up(const Ips& ips, int times = 3) {
    while (times-- > 0) {
      choice.on_lookup(ips);
      const auto ip = choice.next_check();
      if (!ip) continue;
      choice.on_check(*ip, run_ids.contains(*ip) ? std::optional(run_ids[*ip]) : std::nullopt);
    }
  }
  void begin_at(const std::string& ip) {
    choice.set_agreed({.ip = ip, .run_id = run_ids[ip]});
    look_up({ip}, 1);
  }
};

TEST_CASE("a name keeps an address that DNS lists, and while DNS fails") {
  NameView view;
  view.begin_at("10.0.0.2");
  view.look_up({"10.0.0.1", "10.0.0.2", "10.0.0.3"});
  view.look_up({"10.0.0.1"}, 2);
  view.look_up({"10.0.0.2"}, 1);
  view.look_up({});
  for (int i = 0; i < 3; ++i) view.choice.on_lookup(base::Failure{std::string("timed out")});
  CHECK(view.choice.address() == "10.0.0.2");
  CHECK(view.choice.vote().empty());
  CHECK_FALSE(view.choice.must_be_listed());
  CHECK_FALSE(view.choice.is_in_doubt());
}

TEST_CASE("a voter whose name has moved only votes, and can take its vote back") {
  NameView view;
  view.begin_at("10.0.0.1");
  view.look_up({"10.0.0.2"});
  CHECK(view.choice.vote() == "10.0.0.2");
  CHECK(view.choice.address() == "10.0.0.1");
  view.look_up({"10.0.0.1"}, 1);
  CHECK(view.choice.vote().empty());
}

TEST_CASE("a name leaves an address that fails for the next one that answers") {
  NameView view;
  view.begin_at("10.0.0.2");
  view.run_ids.erase("10.0.0.3");
  view.choice.on_probe(NameView::Probe::kFailed);
  view.look_up({"10.0.0.1", "10.0.0.2", "10.0.0.3"}, 1);
  CHECK(view.choice.vote().empty());
  view.look_up({"10.0.0.1", "10.0.0.2", "10.0.0.3"}, 2);
  CHECK(view.choice.vote() == "10.0.0.1");
  view.choice.on_probe(NameView::Probe::kAnswered);
  CHECK(view.choice.vote().empty());
}

TEST_CASE("an address that has left DNS gets no new connection after it has missed a probe") {
  NameView view;
  view.begin_at("10.0.0.1");
  view.look_up({});
  view.choice.on_probe(NameView::Probe::kMissed);
  view.choice.on_probe(NameView::Probe::kAnswered);
  CHECK(view.choice.must_be_listed());
  view.look_up({"10.0.0.1"}, 1);
  CHECK_FALSE(view.choice.must_be_listed());
}

TEST_CASE(
    "a stale answer does not lead back, also if the password keeps the proxy from following") {
  for (const bool is_trusted : {true, false}) {
    for (const char* run_id : {"", "one", "two"}) {
      NameView view;
      view.begin_at("10.0.0.1");
      view.choice.set_agreed({"10.0.0.2", "10.0.0.1", run_id, is_trusted});
      view.choice.on_probe(NameView::Probe::kFailed);
      view.look_up({"10.0.0.1"});
      CHECK(view.choice.address() == "10.0.0.2");
      CHECK(view.choice.must_be_listed() == !is_trusted);
      CHECK(view.choice.problem());
      view.look_up({"10.0.0.2"}, 1);
      CHECK_FALSE(view.choice.must_be_listed());
    }
  }
}

TEST_CASE("a proxy that starts with a stale answer is not misled by the old server's run_id") {
  NameView view;
  view.choice.set_agreed({.ip = "10.0.0.2", .former_ip = "10.0.0.1", .run_id = "one"});
  view.choice.on_probe(NameView::Probe::kFailed);
  view.look_up({"10.0.0.1"});
  CHECK(view.choice.address() == "10.0.0.2");
}

TEST_CASE("split DNS gives a proxy its own address, but never a server that is known to differ") {
  NameView view;
  view.choice.set_agreed({.ip = "10.0.0.1", .run_id = "one", .is_trusted = false});
  CHECK(view.choice.must_be_listed());
  view.choice.on_probe(NameView::Probe::kFailed);
  view.look_up({"10.0.0.2"});
  CHECK(view.choice.address() == "10.0.0.1");
  SUBCASE("the same process") {
    view.run_ids["10.0.0.2"] = "one";
    view.look_up({"10.0.0.2"});
    CHECK_FALSE(view.choice.problem());
  }
  SUBCASE("a server without a run_id is reported") {
    view.run_ids["10.0.0.2"] = "";
    view.look_up({"10.0.0.2"});
    CHECK(view.choice.problem());
  }
  CHECK(view.choice.address() == "10.0.0.2");
  CHECK_FALSE(view.choice.must_be_listed());
  view.look_up({"10.0.0.1", "10.0.0.2"}, 1);
  CHECK(view.choice.address() == "10.0.0.1");
}

TEST_CASE("the first agreement takes an unlisted address away only if it is another server") {
  for (const bool is_same : {true, false}) {
    NameView view;
    view.choice.on_connected("10.0.0.2");
    CHECK(view.choice.vote() == "10.0.0.2");
    view.choice.set_agreed({.ip = "10.0.0.1", .run_id = is_same ? "two" : "one"});
    CHECK(view.choice.address() == "10.0.0.2");
    view.look_up({"10.0.0.2"}, 1);
    CHECK(view.choice.address() == (is_same ? "10.0.0.2" : "10.0.0.1"));
  }
}

TEST_CASE("another host's loopback address is never used") {
  NameView view;
  view.choice.set_agreed({.ip = "127.0.1.1", .run_id = "other"});
  CHECK(view.choice.must_be_listed());
  view.look_up({"10.0.0.1"}, 1);
  CHECK(view.choice.must_be_listed());
  view.look_up({"10.0.0.1"});
  CHECK(view.choice.address() == "10.0.0.1");
}

TEST_CASE("a host without a route to the agreed address uses the server's other family") {
  NameView view;
  view.run_ids = {{"fd00::1", ""}};
  view.choice.set_agreed({.ip = "10.0.0.1"});
  view.look_up({"10.0.0.1", "fd00::1"});
  CHECK(view.choice.address() == "10.0.0.1");
  view.choice.on_probe(NameView::Probe::kFailed);
  view.look_up({"10.0.0.1", "fd00::1"});
  CHECK(view.choice.address() == "fd00::1");
}

TEST_CASE("a name in doubt is looked up sooner, and only a lasting problem is reported") {
  using namespace std::chrono_literals;
  const base::Instant start = base::Instant{} + 1h;
  NameView view;
  CHECK(view.choice.next_lookup(5s, 1) <= start);
  view.choice.begin_lookup(start);
  CHECK(view.choice.next_lookup(5s, 1) == base::kNever);
  view.begin_at("10.0.0.1");
  view.look_up({"10.0.0.1"});
  CHECK(view.choice.next_lookup(5s, 1) == start + 5s);
  CHECK(view.choice.next_lookup(5s, 1000) == start + 10s);
  view.look_up({"10.0.0.9"});
  CHECK(view.choice.next_lookup(5s, 1) == start + 200ms);
  CHECK_FALSE(view.choice.lasting_problem(start));
  CHECK(view.choice.lasting_problem(start + 3s));
  view.look_up({"10.0.0.1"});
  CHECK_FALSE(view.choice.lasting_problem(start + 4s));
}

}  // namespace
}  // namespace quorate::control
