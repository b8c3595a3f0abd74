// Two secrets at a time, and open connections while the secrets change.
#include <doctest/doctest.h>

#include "pair.h"
#include "proxy/peer/peer_budget.h"

namespace quorate::peer {
namespace {

using Secrets = std::vector<std::string>;

Local rotating_member(uint64_t id, Secrets secrets) {
  Local local = member_options(id);
  local.hello.flags = kRotationFlag;
  local.keyring.secrets = std::move(secrets);
  return local;
}

/// The private key is the first letter of each secret, which saves the slow derivation.
Keyring keyring_of_voter(const Secrets& secrets, const Secrets& of_observers) {
  Keyring keyring{.secrets = secrets};
  for (const std::string& secret : secrets) {
    const Key key = nonce(static_cast<uint8_t>(secret[0]));
    keyring.voter_keys.push_back({public_key_of(key), key});
  }
  keyring.credentials = {
      std::make_shared<Keyring::Credential>(Keyring::Credential{{"blog"}, {"the blog's secret"}}),
      std::make_shared<Keyring::Credential>(Keyring::Credential{{"shop"}, of_observers})};
  return keyring;
}

Keyring keyring_of_observer(const std::string& secret, const Secrets& of_voters) {
  return {.secrets = {secret},
          .is_restricted = true,
          .voter_keys = keyring_of_voter(of_voters, {}).voter_keys};
}

Local rotating_with(uint64_t id, Keyring keyring) {
  Local local = rotating_member(id, {});
  local.keyring = std::move(keyring);
  return local;
}

bool carries_frames(Pair& pair) {
  pair.settle();
  if (pair.dialer.over() || pair.listener.over()) return false;
  pair.at_dialer.clear();
  pair.at_listener.clear();
  pair.dialer.send(FrameKind::kMember, "a", {});
  pair.listener.send(FrameKind::kMember, "b", {});
  pair.settle();
  return pair.at_dialer.size() == 1 && pair.at_listener.size() == 1;
}

const std::vector<Secrets>& all_files() {
  static const std::vector<Secrets> files{{"old"}, {"old", "new"}, {"new", "old"}, {"new"}};
  return files;
}

bool have_common_secret(const Secrets& one, const Secrets& other) {
  return one.size() == 2 || other.size() == 2 || one == other;
}

}  // namespace

TEST_CASE("two members connect exactly if they have a secret in common") {
  for (const Secrets& dialers : all_files()) {
    for (const Secrets& listeners : all_files()) {
      Pair pair(rotating_member(1, dialers), rotating_member(2, listeners));
      CHECK(carries_frames(pair) == have_common_secret(dialers, listeners));
      Pair of_observer(rotating_with(0, keyring_of_observer("s", dialers)),
                       rotating_with(2, keyring_of_voter(listeners, {"s"})));
      CHECK(carries_frames(of_observer) == have_common_secret(dialers, listeners));
    }
  }
}

TEST_CASE("a connection survives a rotation in every order, however the frames are delayed") {
  for (int order = 0; order < 16; ++order) {
    const bool is_observer = (order & 4) != 0;
    const auto keyring_of_dialer = [&](const Secrets& secrets) {
      return is_observer ? keyring_of_observer("s", secrets) : Keyring{.secrets = secrets};
    };
    Pair pair(rotating_with(is_observer ? 0 : 1, keyring_of_dialer({"old"})),
              rotating_with(2, keyring_of_voter({"old"}, {"s"})));
    pair.settle();
    for (const int step : {1, 2}) {
      const Secrets secrets = step == 1 ? Secrets{"old", "new"} : Secrets{"new"};
      for (const bool is_first : {true, false}) {
        if (is_first == ((order & step) != 0)) {
          pair.renew(Side::kDialer, keyring_of_dialer(secrets));
        } else {
          pair.renew(Side::kListener, keyring_of_voter(secrets, {"s"}));
        }
        if ((order & 8) != 0 || !is_first) CHECK(carries_frames(pair));
      }
    }
  }
}

TEST_CASE("a connection ends when its last secret is removed, and not before") {
  Local old_peer = rotating_member(1, {"old"});
  SUBCASE("the peer has not got the new secret") {}
  SUBCASE("the peer runs release 0.3.0") { old_peer.hello.flags = 0; }
  for (const Side side : {Side::kDialer, Side::kListener}) {
    const Local own = rotating_member(2, {"old"});
    Pair pair(side == Side::kDialer ? own : old_peer, side == Side::kDialer ? old_peer : own);
    pair.settle();
    pair.renew(side, {.secrets = {"new", "old"}});
    CHECK(carries_frames(pair));
    pair.renew(side, {.secrets = {"new"}});
    CHECK((side == Side::kDialer ? pair.dialer : pair.listener).violation() == Violation::kSecret);
  }
}

TEST_CASE("the old secret makes no record of a connection that has a new one") {
  const Local dialer = rotating_member(1, {"old"});
  const Local listener = rotating_member(2, {"old"});
  Pair pair(dialer, listener);
  pair.settle();
  const std::string old_key = pair.listener.authenticator().receiving_key();
  for (const Side side : {Side::kDialer, Side::kListener})
    pair.renew(side, {.secrets = {"old", "new"}});
  REQUIRE(carries_frames(pair));
  CHECK(pair.listener.authenticator().receiving_key() != old_key);
  CHECK(pair.listener.authenticator().receiving_key() !=
        pair.listener.authenticator().sending_key());
}

TEST_CASE("an observer keeps its connection through a new secret, but not another credential") {
  Pair pair(rotating_with(0, keyring_of_observer("first", {"v"})),
            rotating_with(2, keyring_of_voter({"v"}, {"first"})));
  REQUIRE(carries_frames(pair));
  CHECK(pair.listener.authenticator().credential()->name == "shop");
  bool stays = false;
  SUBCASE("it has the new secret even before its voter") {
    pair.renew(Side::kDialer, keyring_of_observer("second", {"v"}));
    stays = true;
  }
  SUBCASE("it has only the old secret") {}
  SUBCASE("it has the secret of another credential") {
    pair.renew(Side::kDialer, keyring_of_observer("the blog's secret", {"v"}));
  }
  CHECK(carries_frames(pair));
  pair.renew(Side::kListener, keyring_of_voter({"v"}, {"first", "second"}));
  CHECK(carries_frames(pair));
  pair.renew(Side::kListener, keyring_of_voter({"v"}, {"second"}));
  CHECK(carries_frames(pair) == stays);
}

TEST_CASE("an observer proves the mac_key of a pool only if it has the same key") {
  Keyring voter = keyring_of_voter({"v"}, {"s"});
  Keyring observer = keyring_of_observer("s", {"v"});
  voter.mac_keys = {{"a", "key of a"}, {"b", "key of b"}, {"c", "key of c"}};
  observer.mac_keys = {{"a", "key of a"}, {"b", "a guess"}};
  Pair pair(rotating_with(0, observer), rotating_with(2, voter));
  pair.settle();
  CHECK(pair.listener.authenticator().has_proved_mac_key("a"));
  CHECK_FALSE(pair.listener.authenticator().has_proved_mac_key("b"));
  CHECK_FALSE(pair.listener.authenticator().has_proved_mac_key("c"));
}

TEST_CASE("one credential cannot take all connections of the peer port") {
  PeerBudget budget;
  uint64_t id = 0;
  while (budget.admit(++id, "blog", 2)) {
  }
  CHECK(id > 5000);
  while (budget.admit(++id, "shop", 2)) {
  }
  CHECK(id > kMaxRestrictedConnections * 7 / 8 + 400);
  CHECK(id <= kMaxRestrictedConnections);
  budget.remove(id - 1);
  CHECK_FALSE(budget.admit(++id, "blog", 2));
  CHECK(budget.admit(++id, "shop", 2));
}

TEST_CASE("many small connections of one credential displace no connection of another") {
  constexpr size_t kMaxMemory = size_t{3} << 20;
  PeerBudget budget;
  for (uint64_t id = 1; id <= 100; ++id) {
    REQUIRE(budget.admit(id, "blog", 2));
    budget.set(id, 10'000, true);
  }
  REQUIRE(budget.admit(101, "shop", 2));
  budget.set(101, 200'000, true);
  while (const auto id = budget.to_close(kMaxMemory)) {
    REQUIRE(*id != 101);
    budget.remove(*id);
  }
}

}  // namespace quorate::peer
