// The peer protocol inside TLS: a certificate names the peer, and frames carry no second code.
#include <doctest/doctest.h>

#include "pair.h"
#include "proxy/peer/member_name.h"

namespace quorate::peer {
namespace {

Certified holder_of(const std::string& name, uint64_t wanted = 0) {
  return {{.subject = "CN=" + name, .common_name = name}, raft::MemberId{wanted}};
}

}  // namespace

TEST_CASE("a certificate names a member only by an equal common name or DNS name") {
  CHECK(names_member({.common_name = "a"}, "a"));
  CHECK(names_member({.common_name = "x", .dns_names = {"y", "a"}}, "a"));
  CHECK_FALSE(names_member({.common_name = "A"}, "a"));
  CHECK_FALSE(names_member({.dns_names = {"a.example.com", "*"}}, "a"));
  CHECK_FALSE(names_member({.dns_names = {"*.example.com"}}, "a.example.com"));
  CHECK_FALSE(names_member({.common_name = std::string("a\0b", 3)}, "a"));
  CHECK_FALSE(names_member({.other_names = {"a"}}, "a"));
  CHECK_FALSE(names_member({}, ""));
}

TEST_CASE("inside TLS, frames travel bare, however bytes are cut") {
  const std::string large(3 * kRecordBytes, 'x');
  for (const size_t piece : {1, 7, 100000}) {
    Pair pair(member_options(1), member_options(2), {}, holder_of("m2", 2), holder_of("m1"));
    pair.settle(piece);
    REQUIRE(pair.dialer.established());
    pair.dialer.send(FrameKind::kMember, "vote", pair.now);
    CHECK(Pair::take(pair.dialer, 1000) == encode_frame(FrameKind::kMember, "vote"));
    pair.dialer.send(FrameKind::kMember, large, pair.now);
    pair.settle(piece);
    CHECK(pair.at_listener == std::vector<Received>{{FrameKind::kMember, large}});
    CHECK(pair.dialer.queued_bytes() == 0);
  }
}

TEST_CASE("inside TLS, a frame may arrive together with the proof, and frames end the silence") {
  Pair pair(member_options(1), member_options(2), {}, holder_of("m2"), holder_of("m1"));
  pair.listener.on_bytes(Pair::take(pair.dialer, 1000), pair.now);
  pair.dialer.on_bytes(Pair::take(pair.listener, 1000), pair.now);
  pair.listener.on_bytes(Pair::take(pair.dialer, 1000), pair.now);
  pair.listener.send(FrameKind::kMember, "early", pair.now);
  pair.settle();
  CHECK(pair.at_dialer == std::vector<Received>{{FrameKind::kMember, "early"}});
  pair.now += Limits{}.silence / 2;
  pair.listener.on_time(pair.now);
  pair.settle();
  pair.now += Limits{}.silence / 2;
  pair.dialer.on_time(pair.now);
  pair.listener.on_time(pair.now);
  CHECK(pair.dialer.established());
  CHECK(pair.listener.problem() == "silent for too long");
}

TEST_CASE("each side refuses a hello with a name that the certificate lacks") {
  Pair false_dialer(member_options(1), member_options(2), {}, holder_of("m2"), holder_of("m3"));
  false_dialer.settle();
  CHECK(false_dialer.listener.problem() == "the certificate \"CN=m3\" does not name member m1");
  CHECK(false_dialer.listener.violation() == Violation::kName);
  Pair false_listener(member_options(1), member_options(2), {}, holder_of("m3"), holder_of("m1"));
  false_listener.settle();
  CHECK(false_listener.dialer.problem() == "the certificate \"CN=m3\" does not name member m2");
  CHECK_FALSE(false_listener.listener.established());
}

TEST_CASE("a dialer refuses another member than the one that it has dialed") {
  Pair pair(member_options(1), member_options(2), {}, holder_of("m2", 3), holder_of("m1"));
  pair.settle();
  CHECK(pair.dialer.problem() == "member m2 has answered at the address of another member");
}

TEST_CASE("a member cannot use another member's id, also if that name is learned later") {
  std::string owner;
  Local listener = member_options(2);
  listener.agreed_name = [&](raft::MemberId) { return owner; };
  Pair early(member_options(1), listener, {}, holder_of("m2"), holder_of("m1"));
  early.settle();
  CHECK(early.listener.established());
  owner = "m1";
  CHECK(!early.listener.problem_with_name());
  owner = "c";
  const std::string why = "the certificate \"CN=m1\" does not name member c, whose id m1 claims";
  CHECK(early.listener.problem_with_name() == why);
  Pair late(member_options(1), listener, {}, holder_of("m2"), holder_of("m1"));
  late.settle();
  CHECK(late.listener.problem() == why);
}

TEST_CASE("inside TLS, certificates suffice without a secret, and a secret must still be proved") {
  Pair without(member_options(1, ""), member_options(2, ""), {}, holder_of("m2"), holder_of("m1"));
  without.settle();
  CHECK(without.dialer.established());
  Pair lacking(member_options(1, ""), member_options(2), {}, holder_of("m2"), holder_of("m1"));
  lacking.settle();
  CHECK(lacking.listener.violation() == Violation::kSecret);
}

TEST_CASE("a listener without TLS says so to a dialer with TLS, however the bytes are split") {
  const std::string_view hello("\x16\x03\x01\x02\x00\x01", 6);
  for (size_t split = 0; split < hello.size(); ++split) {
    Pair pair(member_options(1), member_options(2));
    pair.listener.on_bytes(hello.substr(0, split), pair.now);
    pair.listener.on_bytes(hello.substr(split), pair.now);
    CHECK(pair.listener.problem() == "the peer speaks TLS, but this member has no [cluster] tls");
  }
}

}  // namespace quorate::peer
