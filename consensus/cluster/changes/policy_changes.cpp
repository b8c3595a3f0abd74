// The changes of a pool's key policies, and of their rollout. docs/internals/rollout.md says why
// proxies on the two sides of an allowed step do each other no harm.
#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/prefix_lists.h"
#include "consensus/cluster/changes/rollout.h"
#include "consensus/cluster/observers/observer_credential.h"

namespace quorate::cluster {
namespace {

/// Returns 0 for a prefix that `policies` lacks, and 1, 2 or 3 for its stage.
int stage_number(const KeyPolicies& policies, const ListedPrefix& wanted) {
  for (const ListedPrefix& listed : policies.prefixes) {
    if (listed.feature == wanted.feature && listed.prefix == wanted.prefix)
      return 1 + static_cast<int>(listed.stage);
  }
  return 0;
}

bool has_key_id(const std::vector<KeyId>& ids, KeyId id) { return std::ranges::contains(ids, id); }

/// Returns the names of the first sessions that the pool awaits and that match, or "".
template <class Matches>
std::string names_of_sessions(const ClusterMap& map, const Pool& pool, Matches matches) {
  constexpr size_t kNamed = 5;
  std::string names;
  size_t count = 0;
  for (const auto& [id, session] : map.sessions) {
    if (is_confined(map, session) && keys_of(session, pool.serial) == nullptr) continue;
    if (!matches(session) || ++count > kNamed) continue;
    const std::string name =
        session.name.empty() ? "session " + std::to_string(number(id)) : session.name;
    names.append(count > 1 ? ", " : "").append(qualified_name(credential_of(session), name));
  }
  return count > kNamed ? names + " and " + std::to_string(count - kNamed) + " more" : names;
}

/// Returns a prefix that is more than one stage higher in `to`.
std::optional<std::string> skipping_prefix(const KeyPolicies& from, const KeyPolicies& to) {
  if (from.has_same_exceptions(to)) {
    for (const ListedPrefix& listed : to.prefixes) {
      if (stage_number(to, listed) > stage_number(from, listed) + 1) return listed.prefix;
    }
    return std::nullopt;
  }
  // An entry may come or go together with an exception, so only the stages of the keys count.
  const auto rank = [](std::optional<RolloutStage> stage) {
    return stage ? 1 + static_cast<int>(*stage) : 0;
  };
  for (const std::string& key : boundaries(from, to)) {
    for (const Feature feature : {Feature::kCompress, Feature::kEncrypt}) {
      if (rank(to.of(key).stage(feature)) > rank(from.of(key).stage(feature)) + 1) return key;
    }
  }
  return std::nullopt;
}

std::optional<std::string> entries_problem(const std::string& key,
                                           const std::vector<std::string>& entries) {
  if (entries.size() > 2 * kMaxListedPrefixes) return key + " has too many entries";
  for (size_t i = 0; i < entries.size(); ++i) {
    if (auto problem = prefix_problem(entries[i]); problem && !entries[i].empty())
      return "a prefix " + *problem;
    if (i > 0 && entries[i - 1] >= entries[i])
      return "the entries of " + key + " must differ, and be in ascending order";
  }
  return std::nullopt;
}

/// Returns why a proxy with `to` could write a value that a proxy with `from` cannot read.
std::optional<std::string> write_problem(const KeyPolicies& from, const KeyPolicies& to) {
  if (const auto prefix = skipping_prefix(from, to)) {
    return "the prefix \"" + *prefix +
           "\" would skip a stage: the order is off, read, write, strict, and the same backwards";
  }
  if (!to.of_any_key("").encrypts() || has_key_id(from.key_ids, to.key_ids.front()))
    return std::nullopt;
  return "the key " + to_string(to.key_ids.front()) +
         " encrypts, so it must be a later key in the step before it is first, and in the step "
         "after";
}

/// Returns why some proxy would refuse the encrypted prefixes of `to`.
std::optional<std::string> missing_key_problem(const ClusterMap& map, const Pool& pool,
                                               const KeyPolicies& to) {
  const KeyPolicies& from = pool.spec.policies;
  const bool begins = to.has(Feature::kEncrypt) && !from.has(Feature::kEncrypt);
  for (const KeyId id : to.key_ids) {
    if (has_key_id(from.key_ids, id) && !begins) continue;
    const std::string names = names_of_sessions(map, pool, [&](const Session& session) {
      const PoolKeys* keys = keys_of(session, pool.serial);
      return !session.has_named_keys || (keys != nullptr && !has_key_id(keys->ids, id));
    });
    if (names.empty()) continue;
    return "these proxies lack the key " + to_string(id) + " of pool " + pool.spec.name + ": " +
           names + "; add it to encrypt_keys in their files, and reload them";
  }
  return std::nullopt;
}

/// Returns why some proxy would keep a higher stage of encryption than `to` has.
std::optional<std::string> lowering_problem(const ClusterMap& map, const Pool& pool,
                                            const KeyPolicies& to) {
  const KeyPolicies& from = pool.spec.policies;
  const std::string names = names_of_sessions(map, pool, [&](const Session& session) {
    const PoolKeys* keys = keys_of(session, pool.serial);
    if (keys == nullptr || keys->asked.empty()) return false;
    const KeyPolicies asked{.prefixes = keys->asked, .encrypt_except = keys->asked_except};
    const auto is_lowered = [&](const std::string& key) {
      return to.of(key).encrypt < std::min(from.of(key).encrypt, asked.of(key).encrypt);
    };
    return std::ranges::any_of(boundaries(asked), is_lowered) ||
           std::ranges::any_of(boundaries(from, to), is_lowered);
  });
  if (names.empty()) return std::nullopt;
  return "the files of these proxies still ask for this encryption in pool " + pool.spec.name +
         ": " + names +
         "; change encrypt_prefixes, encrypt_except or encrypt in their files, and reload them";
}

std::string lagging_proxies(const ClusterMap& map, const Pool& pool) {
  return proxies_before(map, pool, pool.rollout.awaited_epoch());
}

}  // namespace

bool is_confined(const ClusterMap& map, const Session& session) {
  const std::string_view credential = credential_of(session);
  return map.cluster_version >= 4 && !credential.empty() && credential != kSharedCredential;
}

std::string proxies_before(const ClusterMap& map, const Pool& pool, uint64_t epoch) {
  return names_of_sessions(map, pool,
                           [epoch](const Session& one) { return one.policies_epoch < epoch; });
}

uint64_t awaited_epoch(const Pool& pool) {
  const bool moves_items = pool.migration && pool.spec.protocol == Protocol::kMemcached;
  return std::max(pool.rollout.awaited_epoch(), moves_items ? pool.migration_fence : 0);
}

bool has_lagging_proxies(const ClusterMap& map, const Pool& pool) {
  return !lagging_proxies(map, pool).empty();
}

const PoolKeys* keys_of(const Session& session, PoolSerial pool) {
  const auto found = std::ranges::find(session.keys, pool, &PoolKeys::pool);
  return found != session.keys.end() ? &*found : nullptr;
}

std::optional<std::string> rollout_waits_for(const ClusterMap& map, const Pool& pool) {
  if (pool.rollout.is_complete()) return std::nullopt;
  const std::string waits = "the rollout of pool " + pool.spec.name + " waits for ";
  if (const std::string names = lagging_proxies(map, pool); !names.empty())
    return waits + "these proxies to adopt the change: " + names;
  const bool has_runner = std::ranges::any_of(map.sessions, [&](const auto& entry) {
    return entry.second.member != MemberId{} && keys_of(entry.second, pool.serial) != nullptr;
  });
  if (!has_runner) return waits + "a voter that has the pool in its file";
  if (pool.rollout.problem.empty()) return waits + "the servers to refuse older proxies";
  return waits + "a server that must refuse older proxies: " + pool.rollout.problem +
         ". Repair or remove that server. If each running proxy has the change, quorate pool "
         "rollout -p " +
         pool.spec.name + " --force is safe, too";
}

void end_rollout(Rollout& rollout) {
  rollout.state = std::max(rollout.state, std::exchange(rollout.was_rewritten, false)
                                              ? RolloutState::kRewritten
                                              : RolloutState::kComplete);
  rollout.problem.clear();
  rollout.former = {};
}

bool needs_rewrite(const KeyPolicies& from, const KeyPolicies& to) {
  const auto reads_less = [&](const std::string& key) {
    const KeyPolicy was = from.of(key);
    const KeyPolicy is = to.of(key);
    return (is.is_strict() && !was.is_strict()) || (was.encrypt && !is.encrypt) ||
           (was.compress && !is.compress);
  };
  const auto is_removed = [&](KeyId id) { return !has_key_id(to.key_ids, id); };
  return std::ranges::any_of(boundaries(from, to), reads_less) ||
         (from.has(Feature::kEncrypt) && std::ranges::any_of(from.key_ids, is_removed));
}

namespace steps {

std::optional<std::string> problem_with(const KeyPolicies& policies) {
  // During a rollout, the map has the lists of two files.
  const std::vector<ListedPrefix>& prefixes = policies.prefixes;
  for (const Feature feature : {Feature::kCompress, Feature::kEncrypt}) {
    if (std::ranges::count(prefixes, feature, &ListedPrefix::feature) >
        ptrdiff_t{2 * kMaxListedPrefixes})
      return "a pool has too many prefixes to compress or encrypt";
  }
  for (size_t i = 0; i < prefixes.size(); ++i) {
    const auto& [feature, prefix, stage] = prefixes[i];
    if (auto problem = prefix_problem(prefix); problem && !prefix.empty())
      return "a prefix " + *problem;
    if (feature == Feature::kCompress && stage == RolloutStage::kStrict)
      return "compression has no stage \"strict\"";
    if (i > 0 &&
        std::tie(prefixes[i - 1].feature, prefixes[i - 1].prefix) >= std::tie(feature, prefix))
      return "the prefixes to compress or encrypt must differ, and be in ascending order";
  }
  static_assert(2 * kMaxListedPrefixes <= UINT8_MAX, "lease.lua gets a prefix's number in a byte");
  for (const PrefixList& list : kPrefixLists) {
    if (auto problem = entries_problem(list.key, list.in(policies))) return problem;
  }
  for (const ExceptionList& list : kExceptionLists) {
    if (auto problem = entries_problem(list.key, list.in(policies))) return problem;
  }
  const std::vector<KeyId>& ids = policies.key_ids;
  if (ids.size() > 2 * kMaxEncryptionKeys) return "a pool has too many encryption keys";
  if (std::set(ids.begin(), ids.end()).size() != ids.size()) return "a pool has one key twice";
  if (ids.empty() && policies.has(Feature::kEncrypt)) return "a prefix to encrypt needs a key";
  return std::nullopt;
}

Verdict advise_on_rules(const ClusterMap& map, const Pool& pool, const PoolSpec& spec) {
  for (const PrefixRule& rule : spec.prefixes) {
    const Pool* target = map.find_pool(rule.pool);
    if (target == nullptr || std::ranges::contains(pool.spec.prefixes, rule)) continue;
    for (const std::string& prefix : boundaries(pool.spec.policies, target->spec.policies)) {
      const std::string& key = prefix.starts_with(rule.prefix) ? prefix : rule.prefix;
      if (rule_for(spec.prefixes, key) != &rule || !pool.spec.policies.of(key).encrypts() ||
          target->spec.policies.of(key).encrypts()) {
        continue;
      }
      return refuse(RefusalKind::kConflict,
                    "pool " + spec.name + " encrypts the keys under \"" + key + "\", and pool " +
                        rule.pool + " would store them as plaintext: first encrypt them there");
    }
  }
  return std::nullopt;
}

void restart_rollout(Pool& pool) {
  if (pool.rollout.epoch == 0 || pool.is_released()) return;
  pool.migration_fence = pool.epoch;
  pool.rollout = {.epoch = pool.epoch,
                  .state = RolloutState::kAdopting,
                  .fence = pool.rollout.fence,
                  .fencing_epoch = pool.rollout.fencing_epoch,
                  .former = pool.spec.policies,
                  .codec_epoch = pool.epoch};
}

Verdict check(const ClusterMap& map, const SetPolicies& change) {
  const Pool& pool = map.pools.at(change.pool);
  const KeyPolicies& from = pool.spec.policies;
  const KeyPolicies& to = change.policies;
  if (change.from != from)
    return refuse(RefusalKind::kConflict, "the pool has changed in the meantime: try again");
  if (auto problem = problem_with(to)) return refuse(RefusalKind::kInvalid, *problem);
  if (auto problem = refusal_of_lists(pool.spec, to))
    return refuse(RefusalKind::kInvalid, *problem);
  if (auto problem = write_problem(from, to)) return refuse(RefusalKind::kInvalid, *problem);
  if (auto problem = write_problem(to, from)) return refuse(RefusalKind::kInvalid, *problem);
  // Some proxies may still have the former policies, so these fit the stored values.
  const bool goes_back = !pool.rollout.is_complete() && to == pool.rollout.former;
  if (!pool.rollout.is_complete() && !goes_back)
    return refuse(RefusalKind::kConflict, *rollout_waits_for(map, pool));
  if (change.force) return std::nullopt;
  if (auto problem = lowering_problem(map, pool, to))
    return refuse(RefusalKind::kConflict, *problem);
  if (goes_back) return std::nullopt;
  if (auto problem = missing_key_problem(map, pool, to))
    return refuse(RefusalKind::kConflict, *problem);
  if (pool.rollout.state == RolloutState::kRewritten || !needs_rewrite(from, to))
    return std::nullopt;
  if (!trusts_servers(pool.spec.consistency)) {
    return refuse(RefusalKind::kConflict,
                  std::string("some stored values may be unreadable after this step, and ") +
                      kNoRewriteOfByzantine);
  }
  return refuse(RefusalKind::kConflict,
                "some stored values may be unreadable after this step: first run quorate pool "
                "reencrypt -p " +
                    pool.spec.name);
}

Applied carry_out(ClusterMap& map, const SetPolicies& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.spec.policies = change.policies;
  pool.rollout.epoch = ++map.epoch;
  const bool keeps_values = change.policies.has_same_codec(change.from);
  if (!keeps_values) pool.rollout.codec_epoch = pool.rollout.epoch;
  pool.rollout.was_rewritten = keeps_values && (pool.rollout.state == RolloutState::kRewritten ||
                                                pool.rollout.was_rewritten);
  pool.rollout.state = RolloutState::kAdopting;
  pool.rollout.former = change.from;
  pool.rollout.problem.clear();
  return {number(pool.serial), pool.rollout.epoch};
}

Verdict check(const ClusterMap& map, const NotePolicies& change) {
  PoolSerial last{};
  size_t asked_bytes = 0;
  for (const PoolKeys& keys : change.keys) {
    if (!map.pools.contains(keys.pool)) return no_such("pool");
    for (const ListedPrefix& listed : keys.asked) asked_bytes += listed.asked_bytes();
    for (const std::string& prefix : keys.asked_except)
      asked_bytes += ListedPrefix{.prefix = prefix}.asked_bytes();
    // A process has the keys of its file, and those that the map has named before a reload.
    if (keys.pool <= last || keys.ids.size() > 3 * kMaxEncryptionKeys ||
        keys.asked.size() > kMaxListedPrefixes || asked_bytes > kMaxAskedBytes)
      return refuse(RefusalKind::kInvalid, "the lists of keys are not valid");
    last = keys.pool;
  }
  return change.epoch > map.epoch ? no_such("epoch") : std::nullopt;
}

Applied carry_out(ClusterMap& map, const NotePolicies& change) {
  Session& session = map.sessions.at(change.session);
  session.policies_epoch = std::max(session.policies_epoch, change.epoch);
  session.has_named_keys = true;
  session.keys = change.keys;
  return {number(session.id)};
}

Verdict check(const ClusterMap& map, const AdvanceRollout& change) {
  using enum RolloutState;
  const Pool& pool = map.pools.at(change.pool);
  const Rollout& rollout = pool.rollout;
  if (change.problem.size() > kMaxTextBytes || change.state == kAdopting)
    return refuse(RefusalKind::kInvalid, "the state of the rollout is not valid");
  if (change.epoch != rollout.epoch) {
    return refuse(RefusalKind::kConflict,
                  "the key policies of pool " + pool.spec.name + " have changed in the meantime");
  }
  if (rollout.is_complete()) {
    if (change.state == kRewritten) return std::nullopt;
    return refuse(RefusalKind::kConflict, "the rollout of pool " + pool.spec.name + " is complete");
  }
  const bool is_next = change.state == kFencing || rollout.state == kFencing;
  if (change.state != kRewritten && (change.force || (is_next && !has_lagging_proxies(map, pool))))
    return std::nullopt;
  return refuse(RefusalKind::kConflict, *rollout_waits_for(map, pool));
}

Applied carry_out(ClusterMap& map, const AdvanceRollout& change) {
  Pool& pool = map.pools.at(change.pool);
  Rollout& rollout = pool.rollout;
  if (rollout.state == RolloutState::kAdopting) {
    rollout.fence = rollout.epoch;
    rollout.fencing_epoch = pool.migration_fence = ++map.epoch;
  }
  rollout.state = change.state;
  rollout.problem = change.problem;
  if (rollout.is_complete()) end_rollout(rollout);
  return {number(pool.serial), rollout.epoch};
}

}  // namespace steps
}  // namespace quorate::cluster
