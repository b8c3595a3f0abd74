// Reads: by any proxy, and by the slot's owner.
#include <doctest/doctest.h>

#include "tests/unit/proxy/quorum/scene.h"

namespace quorate::test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("quorum: a value that takes long is waited for, and not asked for without end") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.slow_values(150ms);  // on every backend
  for (const uint32_t proxy : {0u, 1u}) {
    const uint64_t read = scene.submit(proxy, {"get", "{k}"});
    scene.pass(350ms);
    CHECK(scene.end_of(read) == "ok $1 v");
  }
  const uint64_t taken = scene.submit(0, {"getdel", "{k}"});  // the owner reads the value
  scene.pass(350ms);
  CHECK(scene.end_of(taken) == "ok $1 v");
}

TEST_CASE("quorum: only a modest value is read while another read exceeds the bound of values") {
  constexpr size_t kBound = 128 * 1024;
  for (const bool is_modest : {true, false}) {
    CAPTURE(is_modest);
    Scene scene(2, 3, 3, quorum::limits::kPartSize, SIZE_MAX, kBound);
    const std::string value(is_modest ? kBound / 10 : kBound / 4, 'v');
    REQUIRE(scene.call(0, {"set", "{k}", value}) == "ok +OK");
    REQUIRE(scene.call(0, {"set", "{k}large", std::string(2 * kBound, 'v')}) == "ok +OK");
    // The reads ask two backends each, in turns. So the first two wait for backend 1.
    scene.hold(1, 1);
    scene.submit(1, {"get", "{k}large"});
    scene.submit(1, {"get", "{k}absent"});
    const uint64_t read = scene.submit(1, {"get", "{k}"});
    CHECK(scene.end_of(read).starts_with("ok ") == is_modest);
  }
}

TEST_CASE("quorum: the value that is told is of the version that a majority has") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  scene.hold(0, 2);
  REQUIRE(scene.call(0, {"set", "{k}", "w"}) == "ok +OK");  // backend 2 keeps the old value
  scene.slow_values(20ms);
  for (int i = 0; i < 6; ++i) {  // two of these reads ask backend 2 for the value
    const uint64_t read = scene.submit(1, {"get", "{k}"});
    scene.pass(200ms);
    CHECK(scene.end_of(read) == "ok $1 w");
  }
}

TEST_CASE("quorum: the owner waits for a server's reply to a read of an expired key") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v", "px", "10"}) == "ok +OK");
  scene.pass(20ms);
  scene.slow_values(20ms);
  const uint64_t read = scene.submit(0, {"llen", "{k}"});
  scene.pass(500ms);
  CHECK(scene.end_of(read) == "ok :0");
}

TEST_CASE("quorum: a read passes the writes of other clients, unless it needs the owner") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t i = 0; i < 3; ++i) scene.hold(0, i);
  scene.submit(1, {"set", "{k}", "w"});
  CHECK(scene.end_of(scene.submit_only(1, {"get", "{k}"})) == "ok $1 v");
  scene.let_one(0, 0);  // the two replicas that the reader reaches differ now
  scene.cut(1, 2);
  const uint64_t read = scene.submit_only(1, {"get", "{k}"});
  CHECK(scene.end_of(read) == "");
  for (uint32_t i = 0; i < 3; ++i) scene.flow(0, i);
  CHECK(scene.end_of(read) == "ok $1 w");
}

TEST_CASE("quorum: reads leave a distant replica out, and use it again once it is near") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  // Returns how many of three reads need backend 2, which answers after `delay`.
  const auto reads_that_wait = [&](Duration delay) {
    scene.hold(1, 2);
    int waiting = 0;
    for (int i = 0; i < 3; ++i) waiting += scene.call(1, {"get", "{k}"}).empty() ? 1 : 0;
    scene.pass(delay);
    scene.flow(1, 2);
    return waiting;
  };
  CHECK(reads_that_wait(70ms) > 0);
  for (int i = 0; i < 30; ++i) CHECK(reads_that_wait(70ms) == 0);
  scene.pass(1s);
  CHECK(reads_that_wait(0ms) == 0);
  CHECK(reads_that_wait(0ms) > 0);
}

TEST_CASE("quorum: a read does not wait for a frozen replica because another has refused once") {
  for (const char* command : {"get", "getdel"}) {  // a direct read, and the owner's
    for (int earlier_reads = 0; earlier_reads < 3; ++earlier_reads) {
      Scene scene;
      REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
      for (int i = 0; i < earlier_reads; ++i) scene.call(1, {"get", "{k}"});  // they rotate
      for (const uint32_t proxy : {0U, 1U}) scene.hold(proxy, 2);
      scene.lie(0, [](const acceptor::Request&, AcceptorModel&) {
        return acceptor::Answer{.kind = acceptor::AnswerKind::kNack, .nack = acceptor::Nack::kBusy};
      });
      const uint64_t read = scene.submit(1, {command, "{k}"});
      scene.pass(15ms);
      scene.lie(0, {});
      scene.pass(100ms);
      CHECK(scene.end_of(read) == "ok $1 v");
    }
  }
}

TEST_CASE("quorum: a value is not waited for where nobody answers") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "v"}) == "ok +OK");
  for (uint32_t silent = 0; silent < 3; ++silent) {
    scene.hold(1, silent);
    for (int i = 0; i < 3; ++i) {  // each backend is the first choice once
      const uint64_t read = scene.submit(1, {"get", "{k}"});
      scene.pass(75ms);
      CHECK(scene.end_of(read) == "ok $1 v");
    }
    scene.flow(1, silent);
  }
}

TEST_CASE("quorum: a replica that does not answer fails no read of a key that is written") {
  Scene scene;
  REQUIRE(scene.call(0, {"set", "{k}", "a"}) == "ok +OK");
  for (uint32_t silent = 0; silent < 3; ++silent) {
    scene.hold(1, silent);
    for (int i = 0; i < 3; ++i) {  // each backend is the first choice once
      const uint64_t read = scene.submit(1, {"get", "{k}"});
      scene.pass(20ms);
      REQUIRE(scene.call(0, {"set", "{k}", "b"}) == "ok +OK");
      scene.pass(100ms);
      CHECK(scene.end_of(read).starts_with("ok $1 "));
    }
    scene.flow(1, silent);
  }
}

}  // namespace
}  // namespace quorate::test
