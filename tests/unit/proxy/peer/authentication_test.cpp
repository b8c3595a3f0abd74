// Attackers on the path between two peers, and attackers that hold observer_secret.
#include <doctest/doctest.h>

#include "pair.h"

namespace quorate::peer {
namespace {

std::string record_from(Connection& from, std::string_view payload) {
  from.send(FrameKind::kMember, payload, {});
  return Pair::take(from, 1000);
}

constexpr const char* kOfObservers = "for observers";

Local voter_with(const std::string& secret) {
  Local local = member_options(1, secret);
  const Key key = voters_private_key(secret);
  local.keyring.voter_keys = {{public_key_of(key), key}};
  local.keyring.credentials = {
      std::make_shared<Keyring::Credential>(Keyring::Credential{{}, {kOfObservers}})};
  return local;
}

Local observer_of(const Local& voter) {
  Local local = member_options(0, kOfObservers);
  local.keyring.is_restricted = true;
  local.keyring.voter_keys = {{voter.keyring.voter_keys[0].public_key}};
  return local;
}

}  // namespace

TEST_CASE("no frame comes out of a record with any bit flipped") {
  for (size_t bit = 0; bit < 8 * (2 * kFrameHeaderBytes + 1 + kTagBytes); ++bit) {
    Pair pair(member_options(1), member_options(2));
    pair.settle();
    std::string record = record_from(pair.dialer, "x");
    record[bit / 8] = static_cast<char>(record.at(bit / 8) ^ (1 << bit % 8));
    // An increased length makes the decoder wait for more bytes, which must not reset the timeout.
    const base::Instant later = pair.now + Limits().silence;
    pair.listener.on_bytes(record, later);
    CHECK_FALSE(pair.listener.next_frame());
    pair.listener.on_time(later);
    CHECK(pair.listener.over());
  }
}

TEST_CASE("a record counts once, in its place, in its direction and on its connection") {
  Pair pair(member_options(1), member_options(2));
  pair.settle();
  const std::string first = record_from(pair.dialer, "1");
  std::string forged;
  SUBCASE("repeated") {
    pair.listener.on_bytes(first, {});
    REQUIRE(pair.listener.next_frame());
    forged = first;
  }
  SUBCASE("after a gap") { forged = record_from(pair.dialer, "2"); }
  SUBCASE("reflected") { forged = record_from(pair.listener, "1"); }
  SUBCASE("without a tag") { forged = encode_frame(FrameKind::kMember, "1"); }
  SUBCASE("of another connection") {
    forged = dialers_seal(member_options(3), member_options(2))
                 .close(encode_frame(FrameKind::kMember, "1"));
  }
  pair.listener.on_bytes(forged, {});
  CHECK_FALSE(pair.listener.next_frame());
  CHECK(pair.listener.violation() == Violation::kFrame);
}

TEST_CASE("observer_secret makes a restricted connection") {
  const Local voter = voter_with("for voters");
  Pair pair(observer_of(voter), voter);
  pair.settle(1);
  REQUIRE(pair.dialer.established());
  CHECK(pair.listener.peer_is_restricted());
  CHECK_FALSE(pair.dialer.peer_is_restricted());

  // Another observer on the path knows the secret and both hellos. That is not enough.
  Hello listeners = voter.hello;
  listeners.nonce = nonce(2);
  Seal guessed(
      record_key(kOfObservers, Side::kListener, encode(pair.listener.remote()), encode(listeners)));
  pair.dialer.on_bytes(guessed.close(encode_frame(FrameKind::kFollow, "x")), {});
  CHECK_FALSE(pair.dialer.next_frame());
  CHECK(pair.dialer.over());
}

TEST_CASE("a holder of observer_secret cannot pose as a voter") {
  Local listener = voter_with("for voters");
  Local dialer = observer_of(listener);
  SUBCASE("with a member's number") { dialer.hello.member = raft::MemberId{2}; }
  SUBCASE("by offering it as the secret") { dialer.keyring.is_restricted = false; }
  SUBCASE("to an observer") { listener = voter_with("a guess"); }
  SUBCASE("nor can anybody use an observer_secret that is not set") {
    listener.keyring.credentials.clear();
    dialer.keyring.secrets = {""};
  }
  Pair pair(dialer, listener);
  pair.settle();
  CHECK(pair.dialer.over());
  CHECK((pair.listener.over() || listener.keyring.secrets[0] == "a guess"));
}

}  // namespace quorate::peer
