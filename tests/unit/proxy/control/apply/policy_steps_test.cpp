// The plans of `quorate apply` for compression and encryption, and the steps of a reload.
#include "proxy/control/apply/policy_steps.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "consensus/base/random.h"
#include "proxy/config/load.h"
#include "proxy/config/policies.h"
#include "proxy/control/apply/apply_plan.h"
#include "proxy/control/plan/seed.h"
#include "tests/unit/effort.h"

namespace quorate::control {
namespace {

constexpr const char* kOldKey = "encrypt_keys = ['id:00000001']\n";

config::Settings file_with(const std::string& keys) {
  auto loaded = config::load("[pool.p]\nprotocol = 'redis'\nbackends = ['a:1']\n" + keys,
                             "pools.toml", config::Environment{}, config::Scope::kPools);
  REQUIRE_MESSAGE(loaded.ok(), keys);
  return loaded.value().settings;
}

void commit_change(cluster::ClusterMap& map, const cluster::Change& change) {
  const auto applied = cluster::apply(map, map.index + 1, change);
  REQUIRE_MESSAGE(applied.ok(), applied.error().text);
}

cluster::ClusterMap map_of_file(const config::Settings& file) {
  cluster::ClusterMap map;
  commit_change(map, cluster::FoundCluster{{1, 1}});
  commit_change(map, cluster::RaiseVersion{cluster::kNewestClusterVersion});
  for (const config::PoolSettings& pool : file.pools) commit_change(map, seed_of(pool, {}));
  return map;
}

/// Returns the commands, with "!" before one that stores plaintext; or the refusal.
std::string plan_text(const cluster::ClusterMap& map, const config::Settings& file) {
  const auto plan = plan_apply(file, map, {});
  if (!plan.ok()) return plan.error();
  std::string text;
  for (ApplyStep step : plan.value().steps) {
    if (file.pools.size() == 1) step.request.pool.clear();
    text += (step.stores_plaintext ? "!" : "") + command_line_of(step.request).substr(13) + "; ";
  }
  return text;
}

std::string stages_between(const std::string& from, const std::string& to) {
  return plan_text(map_of_file(file_with(from)), file_with(to));
}

std::string encrypting(const std::string& prefixes) {
  return "encrypt_prefixes = [" + prefixes + "]\n" + kOldKey;
}

config::Settings random_policies(base::Random& random) {
  config::Settings file = file_with("");
  config::PoolSettings& pool = file.pools.front();
  for (const char* prefix : {"", "a", "ab", "abc", "b"}) {
    const uint64_t list = random.below(*prefix == 0 ? 8 : 3);
    const cluster::KeyPolicy wider = pool.policies().of(prefix);
    if (wider.compress && list != 0 && random.below(2) == 0)
      pool.compress_except.emplace_back(prefix);
    if (wider.encrypt && list != 1 && random.below(2) == 0)
      pool.encrypt_except.emplace_back(prefix);
    const cluster::KeyPolicy others = pool.policies().of_any_key(prefix);
    if (list == 0 && !others.encrypt) pool.compress_prefixes.emplace_back(prefix);
    if (list == 1 && !others.compress) pool.encrypt_prefixes.emplace_back(prefix);
  }
  pool.compress = static_cast<config::Compress>(random.below(2));
  pool.encrypt = static_cast<cluster::RolloutStage>(random.below(3));
  std::vector<std::string> keys = {"id:00000001", "id:00000002", "id:00000003"};
  for (size_t count = 1 + random.below(3); count > 0; --count) {
    const auto key = keys.begin() + static_cast<ptrdiff_t>(random.below(keys.size()));
    pool.encrypt_keys.push_back(*key);
    keys.erase(key);
  }
  return file;
}

/// Does what the command and the cluster would do. The map checks each change.
void take_step(cluster::ClusterMap& map, const ApplyStep& step) {
  using enum cluster::RolloutState;
  const cluster::Pool& pool = *map.find_pool("p");
  REQUIRE(step.fingerprint == fingerprint_of(map));
  if (step.request.action == kReencryptAction)
    return commit_change(map, cluster::AdvanceRollout{pool.serial, pool.rollout.epoch, kRewritten});
  const auto command = plan_operator_command(step.request, map, {});
  REQUIRE(command.ok());
  commit_change(map, std::get<cluster::Change>(command.value().steps.at(0)));
  for (const auto state : {kFencing, kComplete})
    commit_change(map, cluster::AdvanceRollout{pool.serial, pool.rollout.epoch, state});
}

}  // namespace

TEST_CASE("a prefix passes each stage, and only the end of encryption stores plaintext") {
  CHECK(stages_between("", encrypting("'a'")) ==
        "rollout --prefix a --encrypt read --keys 00000001; rollout --prefix a --encrypt write; "
        "reencrypt; rollout --prefix a --encrypt strict; ");
  CHECK(stages_between(encrypting("'a'"), kOldKey) ==
        "rollout --prefix a --encrypt write; !rollout --prefix a --encrypt read; reencrypt; "
        "!rollout --prefix a --encrypt off; ");
  CHECK(stages_between("compress_prefixes = ['a']", "compress_prefixes = ['']") ==
        "rollout --prefix '' --compress read; rollout --prefix '' --compress on; "
        "rollout --prefix a --compress read; rollout --prefix a --compress off; ");
  CHECK(stages_between(encrypting("'a'"), encrypting("''")).find('!') == std::string::npos);
  CHECK(stages_between(encrypting("'a'"), encrypting("'ab'")).find('!') != std::string::npos);
  CHECK(stages_between("", kOldKey).empty());
}

TEST_CASE("an exception comes before its prefix; on live data its keys pass each stage") {
  const std::string exempt = encrypting("'a'") + "encrypt_except = ['ab']";
  CHECK(stages_between("", exempt) ==
        "rollout --prefix ab --encrypt-except on; " + stages_between("", encrypting("'a'")));
  CHECK(stages_between(encrypting("'a'"), exempt) ==
        "rollout --prefix ab --encrypt-except on; rollout --prefix ab --encrypt write; "
        "!rollout --prefix ab --encrypt read; reencrypt; !rollout --prefix ab --encrypt off; ");
  CHECK(stages_between(exempt, encrypting("'a'")) ==
        "rollout --prefix ab --encrypt read; rollout --prefix ab --encrypt write; reencrypt; "
        "rollout --prefix ab --encrypt strict; rollout --prefix ab --encrypt-except off; ");
  const std::string leased = "lease_prefixes = ['a']\nlease_except = ['ab']";
  CHECK(stages_between("", leased) ==
        "rollout --prefix ab --lease-except on; rollout --prefix a --leases on; ");
  CHECK(stages_between(leased, "") ==
        "rollout --prefix a --leases off; rollout --prefix ab --lease-except off; ");
}

TEST_CASE("the map refuses an exception that skips a stage or a rewrite") {
  const auto is_refused = [](const std::string& from, const std::string& to) {
    const cluster::ClusterMap map = map_of_file(file_with(from));
    const cluster::Pool& pool = *map.find_pool("p");
    return cluster::refusal_for(map,
                                cluster::SetPolicies{pool.serial, pool.spec.policies,
                                                     file_with(to).pools.front().policies(), false})
        .has_value();
  };
  for (const std::string stage : {"read", "write", "strict"}) {
    const std::string wide = encrypting("'a'") + "encrypt = '" + stage + "'\n";
    CHECK(is_refused(wide, wide + "encrypt_except = ['ab']"));
    CHECK(is_refused(wide + "encrypt_except = ['ab']", wide) == (stage != "read"));
  }
}

TEST_CASE("a new key is last before it is first, and the old key leaves after the rewrite") {
  const std::string rotation =
      "rollout --keys 00000001,00000002; rollout --keys 00000002,00000001; reencrypt; ";
  const std::string keys = "encrypt_prefixes = ['a']\nencrypt_keys = ['id:00000002'";
  CHECK(stages_between(encrypting("'a'"), keys + ", 'id:00000001']") == rotation);
  CHECK(stages_between(encrypting("'a'"), keys + "]") == rotation + "rollout --keys 00000002; ");
}

TEST_CASE("a pool encrypts keys before a rule sends them there, and stops only afterwards") {
  const std::string other = "[pool.q]\nprotocol = 'redis'\nbackends = ['b:1']\n";
  const std::string listed = encrypting("'a'") + "encrypt = 'write'\n";
  CHECK(
      stages_between(listed + other, "rule = [{ prefix = 'a', pool = 'q' }]\n" + other + listed) ==
      "rollout --pool q --prefix a --encrypt read --keys 00000001; "
      "rollout --pool q --prefix a --encrypt write; rule add a --pool p --to-pool q; "
      "!rollout --pool p --prefix a --encrypt read; reencrypt --pool p; "
      "!rollout --pool p --prefix a --encrypt off; ");
  CHECK(stages_between("rule = [{ prefix = 'a', pool = 'q' }]\n" + other + listed,
                       other + listed) == "!rule remove a --pool p; ");
}

TEST_CASE("a listed prefix comes as early as the mode allows, and leaves as late") {
  CHECK(stages_between("lease_prefixes = ['a', 'b']", "lease_prefixes = ['ab', 'b']") ==
        "rollout --prefix ab --leases on; rollout --prefix a --leases off; ");
  const std::string cached = "consistency = 'async'\nnear_cache_prefixes = ['']\n";
  const std::string held = "consistency = 'all'\n";
  CHECK(stages_between(cached, held) ==
        "rollout --prefix '' --near-cache off; set --consistency all; ");
  CHECK(stages_between(held, cached) ==
        "set --consistency async; rollout --prefix '' --near-cache on; ");
}

TEST_CASE("a change of the leases neither demands nor repeats a rewrite") {
  const std::string keys =
      "encrypt_prefixes = ['a']\nencrypt_keys = ['id:00000002', 'id:00000001']\n";
  const config::Settings leased = file_with(keys + "lease_prefixes = ['a']");
  for (const std::string& first : {keys, encrypting("'a'")}) {
    cluster::ClusterMap map = map_of_file(file_with(first));
    for (const config::Settings& file : {file_with(keys), leased}) {
      const auto plan = plan_apply(file, map, {});
      for (const ApplyStep& step : plan.value().steps) take_step(map, step);
      CHECK(differences_to_apply(file, map, {}).empty());
    }
    CHECK(plan_text(map, file_with(keys)) == "rollout --prefix a --leases off; ");
  }
}

TEST_CASE("a plan first waits for the rollout that runs") {
  cluster::ClusterMap map = map_of_file(file_with("compress_prefixes = ['a']"));
  map.pools.begin()->second.rollout = {.epoch = 1, .state = cluster::RolloutState::kAdopting};
  const config::Settings file = file_with("compress_prefixes = ['a']\ncompress = 'read'");
  CHECK(plan_text(map, file) == "rollout; rollout --prefix a --compress read; ");
}

TEST_CASE("the map accepts each step between random policies, also after an interruption") {
  base::Random random(36);
  config::Settings file = random_policies(random);
  cluster::ClusterMap map = map_of_file(file);
  const cluster::KeyPolicies& now = map.find_pool("p")->spec.policies;
  for (int round = 0; round < test::effort(600); ++round) {
    INFO("round " << round);
    file = random_policies(random);
    const cluster::KeyPolicies first = now;
    const cluster::KeyPolicies wanted = file.pools.front().policies();
    const std::string text = plan_text(map, file);
    INFO(text);
    const auto plan = plan_apply(file, map, {});
    REQUIRE(plan.ok());
    const std::vector<ApplyStep>& steps = plan.value().steps;
    const size_t interruption = random.below(2 * steps.size() + 1);
    for (size_t i = 0; i < std::min(interruption, steps.size()); ++i) {
      const cluster::KeyPolicies before = now;
      take_step(map, steps[i]);
      for (const char* key : {"a", "ab", "abc", "b", "c"}) {
        CHECK(now.of(key).encrypt <= std::max(first.of(key).encrypt, wanted.of(key).encrypt));
        CHECK(now.of(key).compress <= std::max(first.of(key).compress, wanted.of(key).compress));
        CHECK(now.of(key).encrypt >= std::min(first.of(key).encrypt, wanted.of(key).encrypt));
        if (before.of(key).encrypts() && !now.of(key).encrypts()) CHECK(steps[i].stores_plaintext);
      }
    }
    if (interruption < steps.size()) {
      const std::string rest = plan_text(map, file);
      CHECK(text.ends_with(rest));
      CHECK(static_cast<size_t>(std::ranges::count(rest, ';')) == steps.size() - interruption);
    } else {
      CHECK(now == wanted);
      CHECK(differences_to_apply(file, map, {}).empty());
      CHECK(plan_text(map, file).empty());
    }
  }
}

TEST_CASE("without --prefix, a rollout changes a whole list only if it has one stage") {
  const cluster::ClusterMap map = map_of_file(file_with("compress_prefixes = ['a']"));
  const auto text_with = [&map](const std::string& keys, const std::string& stage) {
    const config::Settings file = file_with(keys);
    const auto command =
        parse_operator_command(R"({"do":"pool rollout","set":{)" + stage + "}}", map, {}, &file);
    return command.ok() ? command.value().text : command.error();
  };
  CHECK(text_with("", R"("compress":"read")") ==
        R"(pool p: set compress to "read" for the keys that begin with "a")");
  CHECK(text_with("compress_prefixes = ['a', 'b']", R"("compress":"read")").ends_with("stages"));
  CHECK(text_with(encrypting("'s'"), R"("encrypt":"read")").ends_with("use the keys 00000001"));
  CHECK(text_with(kOldKey, R"("keys":"00000001")") == "--keys needs a prefix that is encrypted");
}

TEST_CASE("a file that applies at once may not skip a stage that stored values need") {
  const auto verdict = [](const std::string& from, const std::string& to) -> std::string {
    const PolicyReplacement result = judge_replacement(
        "p", file_with(from).pools.front().policies(), file_with(to).pools.front().policies());
    if (!result.refusal.empty()) return "refused";
    return std::string(result.needs_rewrite ? "rewrite" : "") +
           (result.stores_plaintext ? "!" : "");
  };
  const std::string strict = encrypting("'a'");
  const std::string write = strict + "encrypt = 'write'";
  const std::string read = strict + "encrypt = 'read'";
  const std::string keys = "encrypt_prefixes = ['a']\nencrypt_keys = ['id:00000002'";
  CHECK(verdict("", write).empty());
  const std::string except = "\nencrypt_except = ['ab']";
  CHECK(verdict(write, write + except) == "refused");
  CHECK(verdict(read, write + except) == "rewrite!");
  CHECK(verdict(strict + except, strict) == "refused");
  CHECK(verdict(strict + except, write).empty());
  CHECK(verdict("compress_prefixes = ['a']", write).empty());
  CHECK(verdict(strict, keys + ", 'id:00000001']").empty());
  CHECK(verdict(write, strict) == "rewrite");
  CHECK(verdict(keys + ", 'id:00000001']", keys + "]") == "rewrite");
  CHECK(verdict(strict, read) == "!");
  CHECK(verdict(read, "") == "rewrite!");
  CHECK(verdict("", strict) == "refused");
  CHECK(verdict(strict, encrypting("'a', 'b'")) == "refused");
  CHECK(verdict(write, "") == "refused");
  CHECK(verdict(strict, encrypting("'ab'")) == "refused");
  CHECK(verdict(strict, keys + "]") == "refused");
  CHECK(verdict("compress_prefixes = ['a']", "") == "refused");
}

}  // namespace quorate::control
