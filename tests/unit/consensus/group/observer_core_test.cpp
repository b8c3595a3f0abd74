// An observer's handling of a faulty voter. The simulator has only correct voters.
#include "consensus/group/observer_core.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/messages.h"
#include "consensus/raft/jumps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

cluster::ClusterMap founded_map() {
  cluster::ClusterMap map;
  REQUIRE(cluster::apply(map, 1, cluster::Change(cluster::FoundCluster{{1, 1}})).ok());
  REQUIRE(cluster::apply(map, 2, cluster::Change(cluster::AddMember{"a", "one:1"})).ok());
  return map;
}

/// An observer whose voter is played by the test.
class Following {
 public:
  explicit Following(const cluster::Program& voter = {})
      : core_(ProcessInfo{.name = "o", .nonce = {7, 7}}, {}, {"one:1"}, 1, now_) {
    core_.on_time(now_);
    REQUIRE(core_.take_output().connect == "one:1");
    core_.on_connected({}, voter, now_);
    const std::string map = cluster::encode(founded_map());
    hear(Piece{0, map.size(), map});
    REQUIRE(core_.map().index == 2);
  }

  ObserverOutput hear(const VoterMessage& message) {
    CHECK(core_.on_message(encode(message), now_));
    ObserverOutput output = core_.take_output();
    for (const Bytes& bytes : output.send) {
      auto sent = decode_observer_message(*bytes);
      REQUIRE(sent);
      if (auto* request = std::get_if<Propose>(&*sent)) asked_.push_back(request->request);
    }
    return output;
  }
  void wait(Duration time) {
    now_ += time;
    hear(Keepalive{2, 1, MemberId{1}});
    core_.on_time(now_);
    hear(Keepalive{2, 1, MemberId{1}});
  }
  /// Lets the voter be silent. `passed` has passed already.
  Duration time_until_it_leaves(Duration passed) {
    for (Instant at = now_ + passed;; at = std::max(at, core_.next_deadline())) {
      core_.on_time(at);
      if (core_.take_output().disconnect)
        return std::chrono::floor<std::chrono::milliseconds>(at - now_);
    }
  }
  ObserverCore& core() { return core_; }
  Instant now() const { return now_; }
  const cluster::ClusterMap& map() const { return core_.map(); }
  const std::vector<uint64_t>& asked() const { return asked_; }

 private:
  Instant now_{1h};
  ObserverCore core_;
  std::vector<uint64_t> asked_;
};

FeedEntry member(Index index, const std::string& name) {
  return {index, cluster::encode(cluster::Change(cluster::AddMember{name, name + ":1"}))};
}

}  // namespace

TEST_CASE("changes that follow on what is known are applied") {
  Following observer;
  CHECK(!observer.hear(Changes{2, 3, {member(3, "b")}}).disconnect);
  CHECK(observer.map().find_member("b") != nullptr);
  CHECK(observer.map().index == 3);
}

TEST_CASE("changes of which some before are missing are not taken, and their voter is left") {
  Following observer;
  const ObserverOutput output = observer.hear(Changes{3, 4, {member(4, "c")}});
  CHECK(output.disconnect);
  CHECK(observer.map().find_member("c") == nullptr);
  CHECK(observer.map().index == 2);
}

TEST_CASE("why it gets no session is said once, and it asks again") {
  Following observer;
  REQUIRE(observer.asked().size() == 1);
  size_t said = 0;
  for (int round = 0; round < 3; ++round) {
    const Refused refused{Refused::Reason::kInvalid, "member 1 is named \"o\""};
    for (const Event& event : observer.hear(ProposeEnd{observer.asked().back(), refused}).events) {
      said += event.text == "no session: member 1 is named \"o\"" ? 1 : 0;
    }
    observer.wait(250ms);
  }
  CHECK(said == 1);
  CHECK(observer.asked().size() == 4);
}

TEST_CASE("an observer leaves a voter that says goodbye or sends what cannot be, and says why") {
  const auto why_it_leaves = [](const VoterMessage& message) {
    Following observer;
    const ObserverOutput output = observer.hear(message);
    CHECK(output.disconnect);
    CHECK(observer.map().index == 2);
    return output.events.at(0).text;
  };
  cluster::ClusterMap far = founded_map();
  far.index += raft::kMaxCatchUp + 1;
  const std::string bytes = cluster::encode(far);
  CHECK(why_it_leaves(Piece{0, bytes.size(), bytes}).ends_with("implausibly high"));
  CHECK(why_it_leaves(Changes{2, far.index}).ends_with("implausibly high"));
  CHECK(why_it_leaves(Piece{0, uint64_t{1} << 40}).ends_with("snapshot is too large"));
  using enum Goodbye::Reason;
  CHECK(why_it_leaves(Goodbye{kOtherCluster}).ends_with("belongs to another cluster"));
  CHECK(why_it_leaves(Goodbye{kTooMany}).ends_with("too many observers"));
  CHECK(why_it_leaves(Goodbye{kRemoved}).ends_with("removed from the cluster"));
  CHECK(why_it_leaves(Goodbye{kProtocol}).ends_with("protocol versions differ"));
  CHECK(why_it_leaves(Goodbye{kOutdated}).ends_with("must be upgraded"));
}

TEST_CASE("an idle observer is patient with its voter, and is quick again with traffic") {
  Following observer;
  observer.hear(Changes{2, 3, {{3, cluster::encode(cluster::Change(cluster::RaiseVersion{4}))}}});
  ObserverCore& core = observer.core();
  core.set_idle(true, observer.now());
  SUBCASE("idle") { CHECK(observer.time_until_it_leaves(0ms) == 4s); }
  SUBCASE("traffic begins") {
    core.set_idle(false, observer.now() + 900ms);
    CHECK(observer.time_until_it_leaves(900ms) == 1300ms);
  }
}

TEST_CASE("an idle observer of an old cluster keeps the short interval") {
  Following observer({3, "0.3.0"});
  observer.core().set_idle(true, observer.now());
  CHECK(observer.core().take_output().send.empty());
  CHECK(observer.time_until_it_leaves(0ms) == 400ms);
}

TEST_CASE("an observer that was stalled reads its socket before it blames its voter") {
  Following observer;
  observer.core().on_time(observer.now() + 1s);
  CHECK_FALSE(observer.core().take_output().disconnect);
  CHECK(observer.time_until_it_leaves(1s) == 1100ms);
}

TEST_CASE("an observer that finds every voter silent waits longer, and so reconnects less") {
  Following observer;
  observer.hear(Changes{2, 3, {{3, cluster::encode(cluster::Change(cluster::RaiseVersion{4}))}}});
  ObserverCore& core = observer.core();
  std::vector<Duration> silences;
  Instant connected = observer.now();
  while (silences.size() < 10) {
    const Instant now = core.next_deadline();
    core.on_time(now);
    const ObserverOutput output = core.take_output();
    if (output.disconnect) silences.push_back(now - connected);
    if (output.connect) core.on_connected({}, {}, connected = now);
  }
  CHECK(silences[2] < 410ms);
  CHECK(silences.back() > 1s);
  CHECK(std::ranges::max(silences) < 2s);
}

TEST_CASE("an observer waits longer for a leader only until a voter has brought it up to date") {
  for (const bool has_caught_up : {false, true}) {
    Following observer;
    ObserverCore& core = observer.core();
    Instant now = observer.now();
    const auto leaves_at = [&](const Keepalive& keepalive) {
      now += 100ms;
      CHECK(core.on_message(encode(VoterMessage(keepalive)), now));
      return core.take_output().disconnect;
    };
    const Keepalive without_leader{2, 1, {}};
    while (!leaves_at(without_leader)) {
    }
    for (int tries = 0; tries < 3;) {
      if (tries != 0) core.on_lost(now);
      do core.on_time(now = std::max(now, core.next_deadline()));
      while (!core.take_output().connect);
      ++tries;
    }
    core.on_connected({}, {}, now);
    if (has_caught_up) REQUIRE_FALSE(leaves_at(Keepalive{2, 1, MemberId{1}}));
    const Instant since = now;
    while (!leaves_at(without_leader)) {
    }
    CHECK((now - since == 2s) == has_caught_up);
  }
}

TEST_CASE("bytes that are no message end the connection to the voter") {
  Following observer;
  CHECK_FALSE(observer.core().on_message("?", observer.now()));
  CHECK(observer.core().take_output().disconnect);
}

TEST_CASE("a request that the voter could not read is refused, and not sent") {
  Following observer({3, "0.3.0"});
  observer.core().request(RequestId{1}, cluster::NoteUnmarked{}, observer.now());
  const ObserverOutput output = observer.core().take_output();
  CHECK(output.send.empty());
  CHECK(std::get<Refused>(output.ended.at(0).outcome)
            .text.starts_with("every member must know cluster version 4"));
}

TEST_CASE("an observer without a voter rests between its tries, and holds few requests") {
  const Options options{.max_requests = 1};
  ObserverCore core({}, options, {}, 1, Instant{});
  core.on_time(Instant{});
  CHECK(core.next_deadline() == Instant{} + options.reconnect_backoff_max);
  for (const uint64_t id : {1, 2}) core.request(RequestId{id}, TransferLeadership{}, Instant{});
  const ObserverOutput output = core.take_output();
  CHECK_FALSE(output.connect);
  REQUIRE(output.ended.size() == 1);
  CHECK(std::get<Refused>(output.ended.front().outcome).reason == Refused::Reason::kBusy);
}

}  // namespace quorate::group
