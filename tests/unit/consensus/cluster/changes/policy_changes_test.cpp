// The changes of key policies, and of their rollout.
#include <set>

#include "consensus/cluster/changes/rollout.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/observers/observer_credential.h"
#include "tests/unit/consensus/cluster/migration_maps.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster::rollouts {
namespace {

using enum RolloutStage;
using enum RolloutState;
using migrations::kPool;
using migrations::pool_in;

constexpr SessionId kFirst{1};
constexpr KeyId kOld{1};
constexpr KeyId kNew{2};

KeyPolicies encrypting(RolloutStage stage, std::vector<KeyId> ids = {kOld}) {
  return {{{Feature::kEncrypt, "s:", stage}}, std::move(ids)};
}

/// Returns a map whose pool has these policies, and whose one proxy has both keys.
ClusterMap map_with(const KeyPolicies& policies) {
  ClusterMap map;
  done(map, RaiseVersion{3});
  done(map, AddMember{"a", "a:9"});
  done(map, OpenSession{.nonce = {1, 1}, .member = MemberId{1}, .name = "a"});
  done(map, DefinePool{{.name = "p", .policies = policies}, {migrations::server("x")}});
  done(map, NotePolicies{kFirst, 0, {{kPool, {kOld, kNew}}}});
  return map;
}

SetPolicies step(const ClusterMap& map, const KeyPolicies& to, bool force = false) {
  return {kPool, pool_in(map).spec.policies, to, force};
}

AdvanceRollout advance(const ClusterMap& map, RolloutState state, bool force = false) {
  return {kPool, pool_in(map).rollout.epoch, state, force};
}

void adopt(ClusterMap& map, SessionId id = kFirst) {
  done(map, NotePolicies{id, pool_in(map).rollout.awaited_epoch(), map.sessions.at(id).keys});
}

void complete(ClusterMap& map) {
  for (const RolloutState state : {kFencing, kComplete}) {
    adopt(map);
    done(map, advance(map, state));
  }
}

/// A stored value is "plain", "compressed", or the id of its encryption key.
std::string written_form(const KeyPolicies& policies, std::string_view key) {
  const KeyPolicy policy = policies.of(key);
  if (policy.encrypts()) return to_string(policies.key_ids.front());
  return policy.compresses() ? "compressed" : "plain";
}

std::set<std::string> readable_forms(const KeyPolicies& policies, std::string_view key) {
  const KeyPolicy policy = policies.of(key);
  std::set<std::string> forms;
  if (!policy.is_strict()) forms.insert("plain");
  if (!policy.is_strict() && policy.compress) forms.insert("compressed");
  for (const KeyId id : policies.key_ids) {
    if (policy.encrypt) forms.insert(to_string(id));
  }
  return forms;
}

/// Returns all valid policies of one prefix to compress, two nested ones to encrypt, and two keys.
std::vector<KeyPolicies> all_policies() {
  std::vector<KeyPolicies> all;
  for (const std::vector<KeyId>& ids :
       {std::vector<KeyId>{}, {kOld}, {kNew}, {kOld, kNew}, {kNew, kOld}}) {
    for (int stages = 0; stages < 3 * 4 * 4; ++stages) {
      KeyPolicies policies{.key_ids = ids};
      const auto list = [&](Feature feature, const char* prefix, int stage) {
        if (stage != 0) policies.prefixes.push_back({feature, prefix, RolloutStage(stage - 1)});
      };
      list(Feature::kCompress, "s", stages / 16);
      list(Feature::kEncrypt, "", stages / 4 % 4);
      list(Feature::kEncrypt, "s", stages % 4);
      if (!ids.empty() || !policies.has(Feature::kEncrypt)) all.push_back(policies);
    }
  }
  return all;
}

TEST_CASE("after each allowed step, both sides read all that is stored or that the other writes") {
  const std::vector<KeyPolicies> all = all_policies();
  size_t allowed = 0;
  for (const KeyPolicies& from : all) {
    if (!from.key_ids.empty() && from.key_ids.front() == kNew) continue;  // a mirror image
    ClusterMap map = map_with(from);
    for (const bool is_rewritten : {false, true}) {
      if (is_rewritten) done(map, advance(map, kRewritten));
      for (const KeyPolicies& to : all) {
        if (validate(map, step(map, to))) continue;
        ++allowed;
        for (const char* key : {"s1", "other"}) {
          const auto before = readable_forms(from, key);
          const auto after = readable_forms(to, key);
          const auto stored = is_rewritten ? std::set{written_form(from, key)} : before;
          REQUIRE(before.contains(written_form(to, key)));
          REQUIRE(std::ranges::includes(after, stored));
        }
      }
    }
  }
  CHECK(allowed > 10 * all.size());
}

TEST_CASE("encryption begins, changes its key and ends, with a rewrite only where one is needed") {
  ClusterMap map = map_with({});
  const std::vector<std::pair<KeyPolicies, bool>> steps = {
      {encrypting(kRead), false},
      {encrypting(kWrite), false},
      {encrypting(kStrict), true},
      {encrypting(kStrict, {kOld, kNew}), false},
      {encrypting(kStrict, {kNew, kOld}), false},
      {encrypting(kStrict, {kNew}), true},
      {encrypting(kWrite, {kNew}), false},
      {encrypting(kRead, {kNew}), false},
      {{}, true}};
  for (const auto& [policies, waits_for_rewrite] : steps) {
    if (waits_for_rewrite) {
      CHECK(refused(map, step(map, policies)) == RefusalKind::kConflict);
      CHECK_FALSE(validate(map, step(map, policies, true)));
      done(map, advance(map, kRewritten));
    }
    done(map, step(map, policies));
    complete(map);
  }
  CHECK(refused(map, step(map, encrypting(kWrite), true)) == RefusalKind::kInvalid);
}

TEST_CASE("a rollout waits twice for each session, and says for which") {
  ClusterMap map = map_with({});
  done(map, step(map, encrypting(kRead)));
  const SessionId late{static_cast<uint32_t>(done(map, OpenSession{{2, 2}, {}, "late"}).id)};
  for (const RolloutState state : {kFencing, kComplete}) {
    adopt(map);
    CHECK(refused(map, advance(map, state)) == RefusalKind::kConflict);
    CHECK(rollout_waits_for(map, pool_in(map)).value().ends_with("to adopt the change: late"));
    CHECK(refused(map, step(map, encrypting(kWrite), true)) == RefusalKind::kConflict);
    CHECK(refused(map, advance(map, kRewritten, true)) == RefusalKind::kConflict);
    if (state == kFencing) {
      adopt(map, late);
      CHECK(refused(map, advance(map, kComplete)) == RefusalKind::kConflict);
    } else {
      done(map, EndSession{late});
      done(map, AdvanceRollout{kPool, pool_in(map).rollout.epoch, kFencing, false, "x:1 is down"});
      CHECK(rollout_waits_for(map, pool_in(map)).value().find("x:1 is down") != std::string::npos);
      CHECK(decode_map(encode(map)).value() == map);
    }
    done(map, advance(map, state));
  }
  CHECK(!rollout_waits_for(map, pool_in(map)));
  CHECK(pool_in(map).migration_fence > pool_in(map).rollout.epoch);
}

TEST_CASE("a pool awaits a named credential's session only if that has named the pool") {
  for (const ClusterVersion version : {ClusterVersion{3}, ClusterVersion{4}}) {
    for (const std::string_view credential : {std::string_view("blog"), kSharedCredential}) {
      ClusterMap map = map_with(encrypting(kWrite));
      if (version == 4) done(map, RaiseVersion{version});
      done(map, OpenSession{.nonce = {2, 2}, .address = address_for_credential(credential)});
      const bool is_awaited = version == 3 || credential == kSharedCredential;
      const KeyPolicies rotated = encrypting(kWrite, {kOld, kNew});
      CHECK(validate(map, step(map, rotated)).has_value() == is_awaited);
      done(map, step(map, rotated, true));
      adopt(map);
      CHECK(has_lagging_proxies(map, pool_in(map)) == is_awaited);
      done(map, NotePolicies{SessionId{2}, 0, {{kPool, {kOld, kNew}}}});
      CHECK(has_lagging_proxies(map, pool_in(map)));
    }
  }
}

TEST_CASE("a rollout that is stuck can go back, or be completed by force") {
  ClusterMap map = map_with(encrypting(kStrict));
  done(map, step(map, encrypting(kWrite)));
  const AdvanceRollout late = advance(map, kComplete, true);
  CHECK(refused(map, step(map, encrypting(kRead))) == RefusalKind::kConflict);
  done(map, step(map, encrypting(kStrict)));
  CHECK(refused(map, late) == RefusalKind::kConflict);
  done(map, advance(map, kComplete, true));
  CHECK(pool_in(map).rollout.fence == pool_in(map).rollout.epoch);
}

TEST_CASE("a key is added only if each proxy that serves the pool has it") {
  ClusterMap map = map_with(encrypting(kStrict));
  const SessionId other{static_cast<uint32_t>(done(map, OpenSession{{2, 2}, {}, "web-1"}).id)};
  const SetPolicies add = step(map, encrypting(kStrict, {kOld, kNew}));
  CHECK(validate(map, add));  // its keys are not known yet
  done(map, NotePolicies{other, 0, {{kPool, {kOld}}}});
  CHECK(validate(map, add)->text.find("00000002 of pool p: web-1;") != std::string::npos);
  done(map, NotePolicies{other, 0, {}});
  done(map, add);
}

TEST_CASE("invalid policies and notes are refused") {
  ClusterMap map = map_with({});
  const ListedPrefix listed{Feature::kCompress, "z", kRead};
  for (const KeyPolicies& policies :
       {encrypting(kRead, {}), encrypting(kRead, {kOld, kOld}), KeyPolicies{{listed, listed}},
        KeyPolicies{{listed, {Feature::kCompress, "a", kRead}}},
        KeyPolicies{{{Feature::kCompress, "z", kStrict}}},
        KeyPolicies{{{Feature::kCompress, "~q:", kRead}}}}) {
    CHECK(refused(map, step(map, policies)) == RefusalKind::kInvalid);
    CHECK(refused(map, DefinePool{{.name = "q", .policies = policies},
                                  {migrations::server("y")}}) == RefusalKind::kInvalid);
  }
  CHECK(refused(map, NotePolicies{kFirst, map.epoch + 1}) == RefusalKind::kNotFound);
  CHECK(refused(map, NotePolicies{kFirst, 0, {{kPool}, {kPool}}}) == RefusalKind::kInvalid);
}

TEST_CASE("no other change ends the encryption of a pool's keys") {
  ClusterMap map = map_with(encrypting(kStrict));
  DefinePool definition{{.name = "p"}, {migrations::server("x")}};
  done(map, definition);
  CHECK(pool_in(map).spec.policies == encrypting(kStrict));

  done(map, DefinePool{{.name = "plain"}, {migrations::server("y")}});
  done(map,
       DefinePool{{.name = "vault", .policies = encrypting(kWrite)}, {migrations::server("z")}});
  const auto allows_rule = [&](const char* prefix, const char* pool) {
    definition.spec.prefixes = {{.prefix = prefix, .pool = pool}};
    return !refusal_for(map, definition);
  };
  CHECK_FALSE(allows_rule("s", "plain"));
  CHECK_FALSE(allows_rule("s:1", "plain"));
  CHECK(allows_rule("t", "plain"));
  CHECK(allows_rule("s", "vault"));

  const ReleasePool release{
      .pool = kPool, .stage = ReleaseStage::kReleasing, .epoch = pool_in(map).epoch};
  done(map, release);
  CHECK(refused(map, step(map, encrypting(kWrite))) == RefusalKind::kConflict);
}

TEST_CASE("a forced recovery rolls the policies out again, above the fences of the lost majority") {
  ClusterMap map = map_with(encrypting(kRead));
  done(map, step(map, encrypting(kWrite)));
  complete(map);
  done(map, advance(map, kRewritten));
  const uint64_t epoch = map.epoch;
  done(map, Recover{.generation = 2, .raise_epochs_by = 1000});
  CHECK(pool_in(map).rollout.state == kAdopting);
  CHECK(pool_in(map).rollout.epoch > epoch + 1000);
  CHECK(pool_in(map).migration_fence > epoch + 1000);
}

}  // namespace
TEST_CASE("the lists without stages are bounded, ascending, and refused in modes that break them") {
  ClusterMap map = map_with({});
  std::vector<std::string> many;
  for (int number = 100; number < 229; ++number) many.push_back(std::to_string(number));
  for (const std::vector<std::string>& list : {many, {"b", "a"}, {"a", "a"}, {"~q:"}, {"a\n"}}) {
    CHECK(refusal_for(map, step(map, {.lease_prefixes = list})));
    CHECK(refusal_for(map, step(map, {.near_cache_prefixes = list})));
  }
  const auto is_refused_in = [&map](Consistency consistency) {
    return refusal_for(map, DefinePool{{.name = "p", .consistency = consistency},
                                       {migrations::server("x")}})
        .has_value();
  };
  done(map, step(map, {.lease_prefixes = {""}}));
  complete(map);
  CHECK_FALSE(is_refused_in(Consistency::kAll));
  done(map, step(map, {.near_cache_prefixes = {""}}));
  CHECK(is_refused_in(Consistency::kAll));
  CHECK_FALSE(is_refused_in(Consistency::kAsync));

  done(map, DefinePool{{.name = "m", .protocol = Protocol::kMemcached}, {migrations::server("y")}});
  CHECK(refusal_for(map, SetPolicies{map.find_pool("m")->serial, {}, {.lease_prefixes = {""}}}));
}

TEST_CASE("a rewrite stays valid through a change of the leases, and through its way back") {
  const KeyPolicies plain = encrypting(kWrite);
  KeyPolicies leased = plain;
  leased.lease_prefixes = {"a"};
  ClusterMap map = map_with(plain);
  done(map, step(map, leased));
  complete(map);
  CHECK(pool_in(map).rollout.state == kComplete);
  done(map, advance(map, kRewritten));
  done(map, step(map, plain));
  done(map, step(map, leased));
  complete(map);
  CHECK(pool_in(map).rollout.state == kRewritten);
  done(map, step(map, encrypting(kRead)));
  complete(map);
  CHECK(pool_in(map).rollout.state == kComplete);
}

TEST_CASE("an encryption is not lowered while the file of a proxy still asks for it") {
  ClusterMap map = map_with(encrypting(kWrite));
  done(map, RaiseVersion{4});
  done(map, NotePolicies{kFirst, 0, {{kPool, {kOld}, encrypting(kWrite).prefixes}}});
  check_refused(map, step(map, encrypting(kRead)), "still ask for this encryption in pool p: a;");
  done(map, NotePolicies{kFirst, 0, {{kPool, {kOld}, encrypting(kRead).prefixes}}});
  done(map, step(map, encrypting(kRead)));
}

TEST_CASE("a step must begin at the pool's policies, and its lists are bounded") {
  const ClusterMap map = map_with(encrypting(kWrite));
  check_refused(map, SetPolicies{kPool, {}, encrypting(kRead)}, "has changed in the meantime");
  check_refused(map, step(map, {std::vector<ListedPrefix>(2 * kMaxListedPrefixes + 1)}),
                "too many prefixes");
  check_refused(map, advance(map, kAdopting), "the state of the rollout is not valid");
}

TEST_CASE("a byzantine pool is not sent to a rewrite, which it cannot have") {
  DefinePool pool = byzantine_pool_of(4);
  pool.spec.policies = encrypting(kWrite);
  const ClusterMap map = with_admitted({.cluster_version = 3}, pool);
  check_refused(map, step(map, encrypting(kStrict)), kNoRewriteOfByzantine);
}

}  // namespace quorate::cluster::rollouts
